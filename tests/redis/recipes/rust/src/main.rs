//! What programs in Rust do with Redis, again and again: a cache, sessions, locks, limits and pipelines, and the
//! commands in the file that COMMANDS names. Arguments: blocking|async one|cluster HOST:PORT. Prints "good" for each
//! round, or why it was not. With "sums", a client of the cluster prints how many keys KEYS and DBSIZE find.
//!
//! SPDX-License-Identifier: MPL-2.0
use redis::{cluster::ClusterClient, cluster::ClusterConnection, cluster::ClusterPipeline, Client, Commands, Connection,
            Cmd, RedisResult, Script, Value};
mod asynchronous;
use std::{env, fmt::Debug, fs, thread, time::Duration};

const RELEASE: &str =
    "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end";
const ALLOW: &str = "local count = redis.call('INCR', KEYS[1]) \
    if count == 1 then redis.call('EXPIRE', KEYS[1], 60) end return count <= tonumber(ARGV[1]) and 1 or 0";

type Outcome = Result<(), String>;

fn equal<T: PartialEq + Debug>(found: RedisResult<T>, wanted: T) -> Outcome {
    match found {
        Ok(found) if found == wanted => Ok(()),
        Ok(found) => Err(format!("{found:?}, not {wanted:?}")),
        Err(fault) => Err(fault.to_string()),
    }
}

/// A reply as commands.txt writes it.
fn flat(reply: &Value) -> String {
    match reply {
        Value::Nil => "nil".to_string(),
        Value::Array(parts) => parts.iter().map(flat).collect::<Vec<_>>().join(" "),
        //  What each member has answered
        Value::Map(parts) => flat(&parts[0].1),
        other => redis::from_redis_value_ref(other).unwrap_or_else(|fault| fault.to_string()),
    }
}

/// The lines of commands.txt: a command, and its reply.
fn commands(name: &str) -> Vec<(Cmd, String)> {
    let text = fs::read_to_string(env::var("COMMANDS").expect("COMMANDS")).expect("a file");
    let line = |(words, wanted): (&str, &str)| {
        let mut command = Cmd::new();
        command.arg(words.replace('@', &format!("{{{name}}}")).split(' ').collect::<Vec<_>>());
        (command, wanted.to_string())
    };
    text.lines().filter_map(|text| text.split_once(" => ")).map(line).collect()
}

fn answered(reply: RedisResult<Value>, wanted: &str) -> Outcome {
    let found = reply.map_or_else(|fault| fault.to_string(), |value| flat(&value));
    match wanted.strip_prefix('~') {
        Some(part) if found.contains(part) => Ok(()),
        None if wanted.split('|').any(|form| form == found) => Ok(()),
        _ => Err(format!("{found}, not {wanted}")),
    }
}

/// Subscribes at the address of the program, which blocking cluster clients leave to a plain one.
fn echo(channel: &str, publish: impl FnOnce() -> RedisResult<()>) -> RedisResult<String> {
    let mut connection = Client::open(url())?.get_connection()?;
    let mut subscriber = connection.as_pubsub();
    subscriber.set_read_timeout(Some(Duration::from_secs(20)))?;
    subscriber.subscribe(channel)?;
    publish()?;
    subscriber.get_message()?.get_payload()
}

fn url() -> String {
    format!("redis://{}/", env::args().nth(3).expect("an address"))
}

/// Increments all keys at once: in a transaction, or at their nodes.
trait Many {
    fn many(&mut self, keys: &[String]) -> RedisResult<Vec<i64>>;
}

impl Many for Connection {
    fn many(&mut self, keys: &[String]) -> RedisResult<Vec<i64>> {
        let mut pipe = redis::pipe();
        pipe.atomic();
        for key in keys {
            pipe.incr(key, 1);
        }
        pipe.query(self)
    }
}

impl Many for ClusterConnection {
    fn many(&mut self, keys: &[String]) -> RedisResult<Vec<i64>> {
        let mut pipe = ClusterPipeline::new();
        for key in keys {
            pipe.incr(key, 1);
        }
        pipe.query(self)
    }
}

fn play<C: redis::ConnectionLike + Many>(one: &mut C, name: &str) -> Outcome {
    let (page, lock, limit) = (format!("{name}page"), format!("{name}lock"), format!("{name}limit"));
    equal(one.set_ex(&page, "<html>", 60), "OK".to_string())?;
    equal(one.get(&page), "<html>".to_string())?;
    let (session, news) = (format!("{name}session"), format!("{name}news"));
    equal(one.set_ex(&session, "{\"user\":7}", 60), "OK".to_string())?;
    equal(one.expire(&session, 1200), true)?;
    equal(one.del(&session), 1)?;
    equal(echo(&news, || one.publish(&news, "hello")), "hello".to_string())?;
    for (command, wanted) in commands(name) {
        answered(command.query(one), &wanted)?;
    }
    equal(one.set_nx(&lock, "me"), true)?;
    equal(one.set_nx(&lock, "you"), false)?;
    let (release, allow) = (Script::new(RELEASE), Script::new(ALLOW));
    equal(release.key(&lock).arg("you").invoke(one), 0)?;
    equal(release.key(&lock).arg("me").invoke(one), 1)?;
    for allowed in [1, 1, 0] {
        equal(allow.key(&limit).arg(2).invoke(one), allowed)?;
    }
    let keys: Vec<String> = (0..20).map(|number| format!("{name}{number}")).collect();
    equal(one.many(&keys), vec![1; 20])
}

/// A connection with an error is made again: one of a cluster asks for the address of a killed member until it is back,
/// with Redis as well.
fn repeat<C: redis::ConnectionLike + Many>(name: &str, connect: impl Fn() -> RedisResult<C>) {
    let mut kept: Option<C> = None;
    for number in 1.. {
        let outcome = match kept.take().map_or_else(&connect, Ok) {
            Ok(mut one) => {
                let outcome = play(&mut one, &format!("rust:{name}:{number}:"));
                if outcome.is_ok() {
                    kept = Some(one);
                }
                outcome
            }
            Err(fault) => Err(fault.to_string()),
        };
        println!("{}", outcome.err().map_or("good".to_string(), |fault| fault.replace('\n', " ")));
        // One round after the other for as long as members come and go, without filling the processors
        thread::sleep(Duration::from_millis(100));
    }
}

fn main() {
    let args: Vec<String> = env::args().collect();
    let (library, kind, url) = (&args[1], &args[2], url());
    if library == "async" {
        asynchronous::run(kind, url);
    } else if kind == "one" {
        let client = Client::open(url).expect("an address");
        repeat(kind, || client.get_connection());
    } else {
        let client = ClusterClient::new(vec![url]).expect("an address");
        if kind == "cluster" {
            repeat(kind, || client.get_connection());
        }
        let mut one = client.get_connection().expect("a cluster");
        let keys: Vec<String> = redis::cmd("KEYS").arg("*").query(&mut one).expect("keys");
        let size: i64 = redis::cmd("DBSIZE").query(&mut one).expect("a number");
        println!("{} {size}", keys.len());
    }
}
