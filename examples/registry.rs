//! A service registry with feature flags. Two web servers register, a load balancer follows them,
//! and an operator turns on a flag. Run it with `cargo run --example registry`.

use std::error::Error;

use rumormill::cluster::map::Change;
use rumormill::cluster::{All, Cluster};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let balancer = Cluster::builder().name("balancer").join().await?;
    let mut backends = balancer.map().watch("services/web/");
    assert_eq!(backends.next().await, Some(Change::EndOfSnapshot));

    let mut servers = Vec::new();
    for (name, address) in [("web-1", "10.0.0.1:80"), ("web-2", "10.0.0.2:80")] {
        let server = Cluster::builder().name(name).seed(balancer.address()).join().await?;
        server.map().synchronized().await?;
        // The entry is visible while this member lives.
        server.map().put(format!("services/web/{name}"), address).ephemeral().await?;
        servers.push(server);

        let Some(Change::Put(backend)) = backends.next().await else { panic!("it has registered") };
        println!("up: {} at {:?}", backend.key(), backend.value());
    }

    let flags = balancer.map().typed::<bool>();
    let outcome = flags.put("flags/dark-mode", &true).confirmed_by(All).await?;
    println!("{}", outcome.reach()); // 3 of 3 members have it
    for server in &servers {
        assert_eq!(server.map().typed::<bool>().get("flags/dark-mode")?, Some(true));
    }

    servers[0].leave().await?;
    let Some(Change::Delete(backend)) = backends.next().await else { panic!("it has left") };
    println!("down: {backend}");
    let left: Vec<_> = balancer.map().list("services/web/").map(|item| item.value()).collect();
    assert_eq!(left, ["10.0.0.2:80"]);
    Ok(())
}

#[test]
fn the_balancer_follows_the_servers() -> Result<(), Box<dyn Error>> {
    main()
}
