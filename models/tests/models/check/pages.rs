//! What a check shows in a browser: the page of a counterexample, and the explorer.

use std::error::Error;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use roxmltree::{Document, Node};
use rumormill_contract::{Context, Never, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::has_parts;
use super::push::push;

const MARKUP: &str = "</title><script>&";

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Board {
    text: String,
}

impl Protocol<ModelPeer> for Board {
    type Message = String;
    type Timer = Never;
    type Request = String;
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, text: String) {
        context.send_to_all(text);
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, text: String) {
        self.text = text;
    }
}

#[test]
fn a_page_shows_the_users_text_as_text() -> Result<(), Box<dyn Error>> {
    let check = || ClusterCheck::new(Board::default()).request(0, MARKUP.into());
    let violated = check().always(MARKUP, |all| all.agree_on(|it| &it.text));
    let never_held = check().sometimes(MARKUP, |_| false);
    for (check, tags) in
        [(violated, &["h1", "svg", "li", "code", "pre"][..]), (never_held, &["pre"])]
    {
        let html = check.explore().expect_err("a failure").html();
        assert!(!html.contains("<script") && !html.contains("href=") && !html.contains("src="));
        let page = Document::parse(html.trim_start_matches("<!DOCTYPE html>"))?;
        for tag in tags {
            let elements = page.descendants().filter(|it| it.tag_name().name() == *tag);
            let mut texts = elements.flat_map(|it| it.descendants()).filter_map(|it| it.text());
            assert!(texts.any(|it| it.contains(MARKUP)), "no text in `{tag}`");
        }
    }
    Ok(())
}

#[test]
fn a_diagram_shows_the_violating_step_and_whole_messages() -> Result<(), Box<dyn Error>> {
    let text = "a message that is far too long for one line between two nodes";
    let check = ClusterCheck::new(Board::default())
        .request(0, text.into())
        .always("all agree", |all| all.agree_on(|it| &it.text));
    for error in [check.explore().err(), check.sample(0..100).err()] {
        let error = error.ok_or("one node gets the text first")?;
        let steps = error.to_string();
        let (_, rest) = steps.split_once(" to [").ok_or("the text is sent")?;
        let (recipients, _) = rest.split_once(']').ok_or("the list of recipients ends")?;
        let html = error.html();
        let page = Document::parse(html.trim_start_matches("<!DOCTYPE html>"))?;
        let of_class =
            |class| page.descendants().filter(move |it| it.attribute("class") == Some(class));
        assert_eq!(of_class("violation").filter(|it| it.tag_name().name() == "rect").count(), 1);
        assert_eq!(of_class("message").count(), recipients.split(", ").count(), "{steps}");
        for label in of_class("message") {
            let lines = label.descendants().filter(Node::is_text).filter_map(|it| it.text());
            assert_eq!(String::from_iter(lines), format!("{text:?}"));
        }
    }
    Ok(())
}

fn get(address: SocketAddr, path: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

#[test]
fn the_explorer_shows_the_predicates_of_liveness_properties() -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    assert_eq!(push().browse(address.port()), Err(CheckError::Serve(io::ErrorKind::AddrInUse)));
    drop(listener);

    let server = thread::spawn(move || push().browse(address.port()));
    while !get(address, "/").is_ok_and(|it| it.contains("200 OK")) {
        assert!(!server.is_finished(), "{:?}", server.join());
        thread::sleep(Duration::from_millis(10));
    }
    has_parts(get(address, "/.status")?, &[r#"["Sometimes","all know""#]);
    has_parts(get(address, "/.states/0")?, &["node 0 starts", "all know: false", "<svg"]);
    has_parts(get(address, "/.states/0/0")?, &["all know: true"]);
    Ok(())
}
