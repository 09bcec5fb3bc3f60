// redis-matrix VERSION: the program for redis-rs. ../../../library_matrix.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
use std::{env, io};

// The two releases have the same API, but different types.
macro_rules! run {
    ($redis:ident) => {{
        use $redis::sentinel::{SentinelClient, SentinelServerType};
        use $redis::{cmd, Client, Connection, RedisResult};

        let addresses = env::var("ADDRESSES").unwrap();
        let urls: Vec<String> = addresses
            .split(' ')
            .map(|address| format!("redis://{address}"))
            .collect();
        let mut connect: Box<dyn FnMut() -> RedisResult<Connection>> = match env::var("MASTER") {
            Ok(name) => {
                let mut client =
                    SentinelClient::build(urls, name, None, SentinelServerType::Master).unwrap();
                Box::new(move || client.get_connection())
            }
            Err(_) => {
                let client = Client::open(urls[0].as_str()).unwrap();
                Box::new(move || client.get_connection())
            }
        };
        // A Connection never reconnects, so it is kept only if the command succeeds.
        let mut kept = None;
        let mut execute = |words: Vec<&str>| -> RedisResult<Vec<Option<String>>> {
            let mut connection = kept.take().map_or_else(&mut connect, Ok)?;
            let mut values = Vec::new();
            if words[0] == "MSET" {
                cmd("MSET").arg(&words[1..]).exec(&mut connection)?;
            } else {
                values = cmd("MGET").arg(&words[1..]).query(&mut connection)?;
            }
            kept = Some(connection);
            Ok(values)
        };
        for line in io::stdin().lines() {
            match execute(line.unwrap().split(' ').collect()) {
                Ok(values) => {
                    let values: Vec<String> = values.into_iter().flatten().collect();
                    println!("ok {}", values.join(" "));
                }
                Err(error) => println!("failed {}", error.to_string().replace('\n', " ")),
            }
        }
    }};
}

fn main() {
    match env::args().nth(1).as_deref() {
        Some("1.8.6") => run!(newest),
        Some("0.32.0") => run!(previous),
        version => panic!("unknown version {version:?}"),
    }
}
