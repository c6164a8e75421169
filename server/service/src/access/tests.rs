use quorate_runtime::store::Store;

use super::{MOST_HOSTS, hosts};

#[tokio::test]
async fn a_service_that_moves_keeps_its_earlier_hosts() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path()).await.unwrap();
    for (now, all) in [
        (Some("a.example"), &["a.example"][..]),
        (Some("b.example"), &["b.example", "a.example"]),
        (None, &["b.example", "a.example"]),
        (Some("a.example"), &["a.example", "b.example"]),
    ] {
        assert_eq!(hosts(&store, now.map(str::to_owned)).await.unwrap(), all);
    }
    for host in 0..40 {
        hosts(&store, Some(format!("{host}.example"))).await.unwrap();
    }
    assert_eq!(hosts(&store, None).await.unwrap().len(), MOST_HOSTS);
}
