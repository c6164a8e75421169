//! What is spoken on the way, and which certificates and tokens count.

use super::world::{AGGREGATOR, alone, text};

#[test]
fn services_speak_tls_1_3_alone_and_renew_their_certificates_while_they_run() {
    alone(
        "transport::services_speak_tls_1_3_alone_and_renew_their_certificates_while_they_run",
        |mut world| {
            world.certify("auth-1.example", 30);
            let files = "--tls-cert cert.pem --tls-key key.pem";
            let start = format!(
                "authority --name auth-1 --store auth-1 --listen auth-1.example:7101 {files}"
            );
            world.serve("auth-1", &start);
            let connect = "openssl s_client -connect auth-1.example:7101 -verify_return_error \
                       -verify_hostname auth-1.example -CAfile root.pem";
            let spoken = world.tool(&format!("{connect} -tls1_3"));
            assert!(spoken.status.success(), "{}", text(&spoken.stderr));
            let refused = world.tool(&format!("{connect} -tls1_2"));
            assert!(
                !refused.status.success()
                    && text(&refused.stderr).contains("alert protocol version")
            );

            let line = world.run("invite bank-1 --store auth-1");
            world.certify("auth-1.example", -1);
            world.until("the warning", |world| {
                world.log("auth-1").contains("in the file has expired")
            });
            assert!(world.tool(&format!("{connect} -tls1_3")).status.success());
            let found = world.fail("doctor --store auth-1");
            assert!(found.contains("CERTIFICATE_REJECTED"), "{found}");
            // After a restart, the service has only the expired certificate.
            world.kill("auth-1");
            world.serve("auth-1", &start);
            assert!(world.log("auth-1").contains("parties will reject --tls-cert"));
            let refused = world.fail_with("join --retry-timeout 0 --store bank-1", &line);
            assert!(refused.contains("has expired") && refused.contains("--tls-cert"), "{refused}");
            world.certify("auth-1.example", 30);
            world.until("a good one", |world| {
                world.attempt_with("join --retry-timeout 0 --store bank-1", &line).status.success()
            });
            assert_eq!(world.log("auth-1").matches("authority started").count(), 2);
        },
    );
}

#[test]
fn tokens_count_at_their_service_and_until_their_time_is_over() {
    alone("transport::tokens_count_at_their_service_and_until_their_time_is_over", |mut world| {
        world.deploy();
        // On loopback nothing but the token says where it belongs.
        world.kill("agg");
        world.serve("agg", "aggregator --store agg --listen 127.0.0.1:7100");
        world.kill("auth-1");
        world.serve("auth-1", "authority --name auth-1 --store auth-1 --listen 127.0.0.1:7101 --rollback-guard witness-auth-1");
        let token = world.run("token create watcher --role observer --days 2 --store agg");
        world.write("watcher.token", &token);
        let facts = |port: u32| format!("log --url http://127.0.0.1:{port} --token watcher.token");
        world.run(&facts(7100));
        let refused = world.fail(&facts(7101));
        assert!(refused.contains("TOKEN_FOREIGN"), "{refused}");
        // What others could read on its way is not sent.
        let refused = world.fail("log --url http://agg.example:7100 --token watcher.token");
        assert!(refused.contains("in the clear") || refused.contains("127.0.0.1"), "{refused}");
        world.kill("agg");
        world.serve_at(Some("+3d"), "agg", "aggregator --store agg --listen 127.0.0.1:7100");
        let refused = world.fail(&facts(7100));
        assert!(refused.contains("TOKEN_EXPIRED") && refused.contains("new one"), "{refused}");
        world.kill("agg");
        world.serve("agg", AGGREGATOR);
        world.run("token revoke watcher --store agg");
        let refused = world.fail("log --url https://agg.example:7100 --token watcher.token");
        assert!(refused.contains("TOKEN_REFUSED"), "{refused}");
    });
}
