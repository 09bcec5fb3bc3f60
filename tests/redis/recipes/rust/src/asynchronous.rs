//! The same with tokio. These connections are kept: they look for new owners, and connect again, by themselves.
//!
//! SPDX-License-Identifier: MPL-2.0
use super::{answered, commands, equal, Outcome, ALLOW, RELEASE};
use redis::{aio::ConnectionLike, cluster::ClusterClient, AsyncCommands, Client, Script};
use std::time::Duration;

async fn play<C: ConnectionLike + AsyncCommands>(one: &mut C, name: &str) -> Outcome {
    let (page, lock, limit) = (format!("{name}page"), format!("{name}lock"), format!("{name}limit"));
    equal(one.set_ex(&page, "<html>", 60).await, "OK".to_string())?;
    equal(one.get(&page).await, "<html>".to_string())?;
    equal(one.expire(&page, 100).await, true)?;
    equal(one.del(&page).await, 1)?;
    for (command, wanted) in commands(name) {
        answered(command.query_async(one).await, &wanted)?;
    }
    equal(one.set_nx(&lock, "me").await, true)?;
    equal(one.set_nx(&lock, "you").await, false)?;
    let (release, allow) = (Script::new(RELEASE), Script::new(ALLOW));
    equal(release.key(&lock).arg("you").invoke_async(one).await, 0)?;
    equal(release.key(&lock).arg("me").invoke_async(one).await, 1)?;
    for allowed in [1, 1, 0] {
        equal(allow.key(&limit).arg(2).invoke_async(one).await, allowed)?;
    }
    let mut pipe = redis::pipe();
    pipe.atomic();
    for number in 0..20 {
        pipe.incr(format!("{{{name}}}{number}"), 1);
    }
    equal(pipe.query_async(one).await, vec![1; 20])
}

async fn repeat<C: ConnectionLike + AsyncCommands>(mut one: C, kind: &str) {
    for number in 1.. {
        let outcome = play(&mut one, &format!("rust:async:{kind}:{number}:")).await;
        println!("{}", outcome.err().map_or("good".to_string(), |fault| fault.replace('\n', " ")));
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::main(flavor = "current_thread")]
pub async fn run(kind: &str, url: String) {
    if kind != "one" {
        let client = ClusterClient::new(vec![url]).expect("an address");
        let mut one = client.get_async_connection().await.expect("a cluster");
        if kind == "cluster" {
            repeat(one, kind).await;
            return;
        }
        let keys: Vec<String> = redis::cmd("KEYS").arg("*").query_async(&mut one).await.expect("keys");
        let size: i64 = redis::cmd("DBSIZE").query_async(&mut one).await.expect("a number");
        println!("{} {size}", keys.len());
    } else {
        let client = Client::open(url).expect("an address");
        repeat(client.get_connection_manager().await.expect("a server"), kind).await;
    }
}
