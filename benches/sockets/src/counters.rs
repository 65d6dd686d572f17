//! What Linux counts: packets and bytes of this network namespace, and the processor time and memory of a process.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};

/// What was sent in this network namespace, with the headers of IP, and the segments of TCP.
#[derive(Clone, Copy)]
pub struct Traffic {
    pub packets: u64,
    pub bytes: u64,
}

impl Traffic {
    pub fn until_now() -> Result<Self> {
        Ok(Self {
            packets: counter("/proc/net/snmp", "Ip:", "OutRequests")?,
            bytes: counter("/proc/net/netstat", "IpExt:", "OutOctets")?,
        })
    }
}

/// Each group of counters has a line of names and a line of values.
fn counter(file: &str, group: &str, name: &str) -> Result<u64> {
    let text = fs::read_to_string(file)?;
    let mut lines = text.lines().filter(|line| line.starts_with(group));
    let (names, values) =
        lines.next().zip(lines.next()).with_context(|| format!("{file} lacks {group}"))?;
    let mut counters = names.split(' ').zip(values.split(' '));
    let (_, value) =
        counters.find(|(it, _)| *it == name).with_context(|| format!("{file} lacks {name}"))?;
    Ok(value.parse()?)
}

/// The time for which all threads of a process have worked.
pub fn processor_time(process: u32) -> Result<Duration> {
    let mut time = Duration::ZERO;
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        let text = fs::read_to_string(thread?.path().join("schedstat"))?;
        let worked = text.split(' ').next().context("schedstat is empty")?;
        time += Duration::from_nanos(worked.parse()?);
    }
    Ok(time)
}

/// The peak resident set size of this process, in bytes.
pub fn peak_memory() -> Result<u64> {
    let text = fs::read_to_string("/proc/self/status")?;
    let peak = text.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
    Ok(1024 * peak.context("the status of the process lacks VmHWM")?.trim().parse::<u64>()?)
}
