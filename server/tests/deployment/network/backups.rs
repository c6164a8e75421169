//! Who can read an authority's backups: whom its settings name, and whom somebody on its machine names.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;

use super::world::{alone, authority, text};

#[test]
fn an_operator_elsewhere_gets_backups_for_those_whom_the_settings_name() {
    alone(
        "backups::an_operator_elsewhere_gets_backups_for_those_whom_the_settings_name",
        |mut world| {
            let [ours, own] = ["ours.key", "own.key"]
                .map(|file| world.run(&format!("backup --make-key {file}")).trim().to_owned());
            world.serve("auth-1", &authority("auth-1"));
            let token = world.run("token create colleague --role operator --store auth-1");
            world.write("colleague.token", &token);
            let ask = |to: &str| format!("backup --token colleague.token --out x.age {to}");
            for to in [String::new(), format!("--to {own}")] {
                let refused = world.fail(&ask(&to));
                assert!(refused.contains("add backup-to"), "{refused}");
            }
            assert!(!world.path("x.age").exists());

            let settings = format!("init {} --backup-to {ours}", authority("auth-1"));
            let settings = world.run(&settings);
            world.write("auth-1.toml", &settings);
            world.kill("auth-1");
            world.serve("auth-1", "authority --config auth-1.toml");
            for to in [format!("--to {own}"), format!("--to {ours} --to {own}")] {
                let refused = world.fail(&ask(&to));
                assert!(refused.contains("is not a backup recipient"), "{refused}");
            }
            world.run(&ask(&format!("--to {ours}")));
            world.run(&ask(""));
            world.kill("auth-1");
            let recover = "authority recover --store new --backup x.age --identity";
            let refused = world.fail(&format!("{recover} own.key"));
            assert!(refused.contains("cannot be read with this --identity"), "{refused}");
            world.run(&format!("{recover} ours.key"));
        },
    );
}

/// What `auth-1` answers to who asks from an address for a backup.
#[tokio::main(flavor = "current_thread")]
async fn asked(from: &str, token: &str, key: &str) -> String {
    let at = |text: &str| text.parse::<SocketAddr>().unwrap();
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(at(&format!("{from}:0"))).unwrap();
    let mut stream = socket.connect(at("10.77.0.1:7101")).await.unwrap();
    let body = format!("{{\"recipients\":[\"{key}\"]}}");
    let head = format!(
        "POST /v1/backup HTTP/1.1\r\nhost: auth-1.example\r\nconnection: close\r\n{token}\
         content-length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all((head + &body).as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.unwrap();
    text(&answer)
}

#[test]
fn other_keys_are_named_on_the_authoritys_machine_alone() {
    alone("backups::other_keys_are_named_on_the_authoritys_machine_alone", |mut world| {
        let key = world.run("backup --make-key own.key");
        let key = key.trim();
        world.serve(
            "auth-1",
            "authority --name auth-1 --store auth-1 --listen auth-1.example:7101 --plain-http-from-anyone",
        );
        world.run(&format!("backup --store auth-1 --out x.age --to {key}"));
        let token = std::fs::read_to_string(world.path("auth-1/operator.token")).unwrap();
        let token = format!("authorization: Bearer {}\r\n", token.trim());
        // Where everybody may do everything, this is not part of it, nor for whoever got hold of the store's token.
        let [here, bank] = ["10.77.0.1", "10.77.0.4"];
        for refused in [asked(here, &token, key), asked(here, "", key), asked(bank, &token, key)] {
            assert!(refused.contains("BACKUP_READER_UNKNOWN"), "{refused}");
        }
    });
}

#[test]
fn the_unused_invitations_of_a_leaver_end() {
    alone("backups::the_unused_invitations_of_a_leaver_end", |mut world| {
        world.serve("auth-1", &authority("auth-1"));
        world.write("olga.token", &world.run("token create olga --role operator --store auth-1"));
        world.write(
            "deputy.token",
            &world.run("token create deputy --role operator --token olga.token"),
        );
        let mut hers = Vec::from(
            ["olga", "deputy"].map(|by| world.run(&format!("invite of-{by} --token {by}.token"))),
        );
        hers.push(world.run("invite of-anybody --store auth-1"));
        world.write("other.token", &world.run("token create other --role operator --store auth-1"));
        let other = world.run("invite bank-1 --token other.token");
        world.run("token revoke --person olga --store auth-1");
        for (number, line) in hers.iter().enumerate() {
            let refused = world.fail_with(&format!("join --store hers-{number}"), line);
            assert!(refused.contains("INVITATION_EXPIRED"), "{refused}");
        }
        world.run_with("join --store bank-1", &other);
    });
}
