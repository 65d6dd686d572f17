//! Two agents, and the three ways to operate one of them: subcommands, the control socket and HTTP.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Instant;

use serde_json::Value;

use super::lists::has_every_field;
use crate::process::{LIMIT, Running, connect_unix};
use crate::support::{Result, copy_of, start, until};

/// The agents `web-1`, which has the settings in `node.toml`, and `db-1`. Each has sent a message.
pub(super) struct Pair {
    pub(super) folder: PathBuf,
    /// `web-1`, to which all requests go.
    pub(super) node: Running,
    pub(super) other: Running,
    pub(super) address: String,
    http: String,
}

impl Pair {
    pub(super) fn start(test: &str) -> Result<Self> {
        let folder = copy_of("0.1.7", &format!("pair-{test}"))?;
        fs::write(folder.join("node.toml"), include_str!("node.toml"))?;
        fs::write(folder.join("titles.txt"), "The key of the safe\n")?;
        fs::copy(folder.join("group.key"), folder.join("other.key"))?;

        let mut node = start(&folder, "run --config node.toml --events");
        let logged = node.wait_for_stderr("http://");
        has_every_field("log", &serde_json::from_str(&logged)?);
        let (_, url) = logged.split_once("http://").ok_or("a URL")?;
        let http = url.split(['"', '/', ' ']).next().ok_or("an address")?.into();
        let started = event(&mut node, "start", r#""event":"start""#)?;
        let peer = started["peer"].as_str().ok_or("a peer")?;
        let (address, _) = peer.split_once('#').ok_or("an epoch")?;

        let flags = "--name db-1 --tag role=db --tag placement.cache=2/256 --zone b --value 1 \
                     --label released --key-file other.key --data-dir other --share-list titles.txt \
                     --preset one-host --probe-interval 200ms --gossip-interval 100ms";
        let mut other = start(&folder, &format!("run --json --join {address} {flags}"));
        event(&mut node, "member", r#""change":"joined""#)?;
        other.write_stdin(b"from db\n");
        event(&mut node, "message", "from db")?;

        let mut pair = Self { folder, node, other, address: address.into(), http };
        has_every_field("send-confirmed", &pair.client("send hello --share 1 --within 60s"));
        event(&mut pair.node, "reach", r#""event":"reach""#)?;
        until(|| pair.client("status")["map"]["synchronized"] == true);
        Ok(pair)
    }

    /// The document of a subcommand, which must succeed.
    #[track_caller]
    pub(super) fn client(&self, line: &str) -> Value {
        let finished =
            start(&self.folder, &format!("{line} --json --node {}", self.address)).finish();
        assert_eq!(finished.code, Some(0), "{line}: {finished:?}");
        finished.json()
    }

    pub(super) fn control(&self, request: &Value) -> Result<Value> {
        let mut socket = connect_unix(self.folder.join(format!("sockets/{}.sock", self.address)))?;
        socket.set_read_timeout(Some(LIMIT))?;
        socket.write_all(format!("{request}\n").as_bytes())?;
        let line = BufReader::new(socket).lines().next().ok_or("a response")??;
        Ok(serde_json::from_str(&line)?)
    }

    pub(super) fn request(&self, route: &str, body: &str) -> Result<TcpStream> {
        let token = fs::read_to_string(self.folder.join("token"))?;
        let (token, length) = (token.trim(), body.len());
        let request = format!(
            "{route} HTTP/1.0\r\nHost: node.example\r\nAuthorization: Bearer {token}\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        );
        let mut stream = TcpStream::connect(&self.http)?;
        stream.set_read_timeout(Some(LIMIT))?;
        stream.write_all(request.as_bytes())?;
        Ok(stream)
    }

    /// The body of a response, which must have the status 200.
    pub(super) fn fetch(&self, route: &str, body: &str) -> Result<String> {
        let mut response = String::new();
        self.request(route, body)?.read_to_string(&mut response)?;
        assert_eq!(response.split(' ').nth(1), Some("200"), "{route}: {response}");
        Ok(response.split_once("\r\n\r\n").ok_or("a body")?.1.into())
    }

    pub(super) fn document(&self, route: &str, body: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.fetch(route, body)?)?)
    }

    pub(super) fn status_code(&self, route: &str) -> Result<u16> {
        let line =
            BufReader::new(self.request(route, "hi")?).lines().next().ok_or("a response")??;
        Ok(line.split(' ').nth(1).ok_or("a status")?.parse()?)
    }

    /// Opens a stream of server-sent events. The returned function waits for the next event of a kind.
    pub(super) fn events(&self, route: &str) -> Result<impl FnMut(&str) -> Result<Value> + use<>> {
        let lines = BufReader::new(self.request(route, "")?).lines();
        let since = Instant::now();
        // An idle stream has comments, so no read times out.
        let mut events = lines
            .map_while(move |line| line.ok().filter(|_| since.elapsed() < LIMIT))
            .filter_map(|line| serde_json::from_str::<Value>(line.strip_prefix("data:")?).ok());
        Ok(move |kind: &str| {
            Ok(events.find(|it| it["event"] == kind).ok_or(format!("no event `{kind}`"))?)
        })
    }
}

/// Waits for an event with these words, which must have the fields of `event-NAME`.
pub(super) fn event(node: &mut Running, name: &str, words: &str) -> Result<Value> {
    let event = serde_json::from_str(&node.wait_for_stdout(words))?;
    has_every_field(&format!("event-{name}"), &event);
    Ok(event)
}
