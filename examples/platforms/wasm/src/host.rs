//! The functions that `member.mjs` provides.

use std::error::Error;
use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use rumormill::driver::Transmit;

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    safe fn milliseconds() -> f64;
    safe fn argument_length() -> usize;
    fn take_argument(into: *mut u8);
    fn send_to(datagram: *const u8, length: usize, ip: *const u8, ip_length: usize, port: u16);
    fn print_line(text: *const u8, length: usize);
    fn throw_error(text: *const u8, length: usize) -> !;
}

/// The monotonic clock.
pub fn now() -> Duration {
    Duration::from_secs_f64(milliseconds() / 1000.0)
}

/// The next argument of the current call.
pub fn argument() -> Vec<u8> {
    let mut bytes = vec![0; argument_length()];
    // SAFETY: the host writes as many bytes as it has announced.
    unsafe { take_argument(bytes.as_mut_ptr()) };
    bytes
}

/// The next argument of the current call, parsed from text.
pub fn parse<T: FromStr<Err: Error + 'static>>() -> Result<T, Box<dyn Error>> {
    Ok(String::from_utf8(argument())?.parse()?)
}

pub fn send(Transmit { destination, contents, .. }: Transmit<'_>) {
    let (ip, port) = (destination.ip().to_string(), destination.port());
    // SAFETY: the host copies the slices before it returns.
    unsafe { send_to(contents.as_ptr(), contents.len(), ip.as_ptr(), ip.len(), port) }
}

pub fn print(line: impl Display) {
    let text = line.to_string();
    // SAFETY: the host copies the text before it returns.
    unsafe { print_line(text.as_ptr(), text.len()) }
}

pub fn throw(error: impl Display) -> ! {
    let text = error.to_string();
    // SAFETY: the host copies the text before it throws.
    unsafe { throw_error(text.as_ptr(), text.len()) }
}
