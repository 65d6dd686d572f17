//! Follows the members of the cluster, and a typed state of each.
//!
//! [`Cluster::watch_members`](super::Cluster::watch_members) follows the member list.
//! [`Cluster::member_state`](super::Cluster::member_state) adds a value that each member publishes about itself. The
//! manual's page `docs/service/members.md` is the guide.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! # use rumormill::cluster::{Cluster, MemoryNetwork};
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! # let balancer = Cluster::builder().network(&network).join().await?;
//! # let server = Cluster::builder().network(&network).name("web-1").seed(balancer.address()).join().await?;
//! server.member_state::<u16>("port").set(&8080).await?;
//!
//! let mut ports = balancer.member_state::<u16>("port").watch();
//! while let Some(snapshot) = ports.next().await {
//!     if let Some((member, port)) = snapshot.get("web-1") {
//!         println!("{member} serves on port {port}");
//!         break;
//!     }
//! }
//! # Ok(())
//! # }
//! ```

mod cursor;
mod snapshot;
mod states;
mod table;
mod watch;

pub(super) use self::cursor::Wakers;
pub use self::snapshot::Snapshot;
pub use self::states::{StateWatch, States};
pub use self::watch::{MemberUpdate, MemberWatch};
