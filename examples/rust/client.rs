//! client: a safe client on a plain ZeroMQ socket, as explained in doc/reference/protocol-tutorial.md.
//! Usage: `cargo run ENDPOINT[,ENDPOINT...]`, with a request on each line of its input: `OPERATION MAP KEY [VALUE]`
//! For authentication, set `ZGRID_CURVE=$(zgrid keys show --z85)`.
// SPDX-License-Identifier: MPL-2.0
use serde_value::Value;
use std::{collections::BTreeMap, env, io, thread, time::Duration, time::Instant};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
type Fields = BTreeMap<String, Value>;
const MAYBE: u32 = 9;
const TIMEOUT: u32 = 14;
const SESSION_EXPIRED: u32 = 15; // Statuses 10 to 15 mean "not executed, try again".

#[derive(Default)]
struct Client {
    endpoints: Vec<String>,
    socket: Option<zmq::Socket>,
    last_id: u64,
    session: Option<Value>,
}

impl Client {
    /// Moves to the next member. A new socket has no queued requests or late replies, and retries a rejected key.
    fn connect(&mut self) -> Result<zmq::Socket> {
        let socket = zmq::Context::new().socket(zmq::DEALER)?;
        socket.set_immediate(true)?; // Never queue a request for a member that is not connected.
        socket.set_sndtimeo(50).and(socket.set_rcvtimeo(50)).and(socket.set_linger(0))?;
        for line in env::var("ZGRID_CURVE").unwrap_or_default().lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["ZMQ_CURVE_SERVERKEY", key] => socket.set_curve_serverkey(key.as_bytes())?,
                ["ZMQ_CURVE_PUBLICKEY", key] => socket.set_curve_publickey(key.as_bytes())?,
                ["ZMQ_CURVE_SECRETKEY", key] => socket.set_curve_secretkey(key.as_bytes())?,
                _ => return Err("ZGRID_CURVE must hold the output of `zgrid keys show --z85`".into()),
            }
        }
        within(0.1, || socket.connect(&self.endpoints[0])).ok_or("invalid endpoint: expected tcp://HOST:PORT")?;
        self.endpoints.rotate_left(1);
        Ok(socket)
    }

    /// Sends `[operation, map, key, value]`. Every attempt has the same ID, so a write is applied only once.
    fn request(&mut self, words: &[&str], mut options: Fields) -> Result<(u32, Value)> {
        self.last_id += 1;
        let (id, start, mut in_doubt) = (self.last_id, Instant::now(), false);
        while start.elapsed() < Duration::from_secs(20) {
            if self.session.is_none() && words.first() != Some(&"HELLO") {
                let hello = self.request(&["HELLO"], Fields::new())?.1;
                self.session = hello.deserialize_into::<Fields>()?.remove("session");
            }
            options.insert("session".into(), self.session.clone().unwrap_or(Value::Unit));
            options.extend([("ack".into(), Value::U64(id)), ("announce".into(), Value::Bool(true))]);
            let record = rmp_serde::to_vec(&(id, words.first(), words.get(1), words.get(2), words.get(3), &options))?;
            match self.attempt(id, &[b"ZG\x01", &record[..]].concat(), start.elapsed().as_secs_f64())? {
                (status @ MAYBE..=TIMEOUT, _) => (self.socket, in_doubt) = (None, in_doubt || status == MAYBE),
                (SESSION_EXPIRED, _) if in_doubt => break, // A new session would not recognize an earlier attempt.
                (SESSION_EXPIRED, _) => self.session = None,
                reply => return Ok(reply),
            }
            thread::sleep(Duration::from_millis(50));
        }
        Err("the request got no result; if it was a write, it may have been applied".into())
    }

    /// Sends a request once. Each attempt gets more time, and so does a large message, in case the link is slow.
    fn attempt(&mut self, id: u64, body: &[u8], waited: f64) -> Result<(u32, Value)> {
        let socket = self.socket.take().map_or_else(|| self.connect(), Ok)?;
        let receive = |size| within(0.5 + waited + (size as f64 / 500_000.0).min(15.0), || socket.recv_bytes(0));
        let sent = within(0.25 + waited / 4.0, || socket.send(body, 0));
        let first = sent.and_then(|()| receive(body.len())); // The push [0, "LARGE", size] precedes a large reply.
        let push = first.as_ref().and_then(|body| rmp_serde::from_slice(body.get(3..)?).ok());
        let received = push.map_or(first, |(_, _, size, _, ()): (u8, String, usize, u8, ())| receive(size));
        self.socket = Some(socket);
        match received.and_then(|body| rmp_serde::from_slice::<(u64, u32, Value, u64, Value)>(body.get(3..)?).ok()) {
            Some((number, status, value, _, _)) if number == id => Ok((status, value)),
            _ => Ok((if sent.is_some() { MAYBE } else { TIMEOUT }, Value::Unit)),
        }
    }
}

/// Repeats a call until it succeeds or the time is up, so that a signal does not shorten the wait.
fn within<T>(seconds: f64, call: impl Fn() -> zmq::Result<T>) -> Option<T> {
    let start = Instant::now();
    (0..).take_while(|&tries| tries == 0 || start.elapsed().as_secs_f64() < seconds).find_map(|_| call().ok())
}

fn main() -> Result<()> {
    let list = env::args().nth(1).unwrap_or_else(|| "tcp://127.0.0.1:3320".into());
    let mut client = Client { endpoints: list.split(',').map(String::from).collect(), ..Client::default() };
    for line in io::stdin().lines().filter(|line| !matches!(line, Ok(text) if text.trim().is_empty())) {
        let (status, value) = client.request(&line?.split_whitespace().collect::<Vec<_>>(), Fields::new())?;
        match (value.clone().deserialize_into::<i64>(), value) {
            (_, Value::Unit) => println!("status {status}"),
            (_, Value::Bytes(bytes)) => println!("status {status} value {}", String::from_utf8_lossy(&bytes)),
            (Ok(number), _) => println!("status {status} value {number}"),
            (_, value) => println!("status {status} value {value:?}"),
        }
    }
    Ok(())
}
