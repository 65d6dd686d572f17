//! Checks that the OpenAPI description matches the server's routes and parameters.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::agent::http::messages::is_broadcast_parameter;
use crate::agent::http::routes::ROUTES;

/// Reads the URL parameters of each operation from `openapi.json`. A key is the method and the path
/// up to its first placeholder, such as `POST /publish/`.
async fn operations(server: &Server) -> Result<BTreeMap<String, BTreeSet<String>>> {
    let (description, mut all) = (server.document("GET /openapi.json", "").await?, BTreeMap::new());
    for (path, methods) in description["paths"].as_object().ok_or("no paths")? {
        for (method, operation) in methods.as_object().ok_or("no methods")? {
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            let names = parameters
                .map(|it| {
                    it["$ref"].as_str().and_then(|to| description.pointer(&to[1..])).unwrap_or(it)
                })
                .filter(|it| it["in"] == "query")
                .filter_map(|it| it["name"].as_str().map(String::from));
            let path = path.split('{').next().unwrap_or_default();
            all.insert(format!("{} {path}", method.to_uppercase()), names.collect());
        }
    }
    Ok(all)
}

#[tokio::test(start_paused = true)]
async fn each_route_is_described() -> Result<()> {
    let cluster = node().await?;
    let served = ROUTES.iter().flat_map(|(path, route)| {
        let methods = route.methods().split(", ").filter(|method| *method != "HEAD");
        methods.map(move |method| format!("{method} /{path}"))
    });
    let described = operations(&Server::new(&cluster, true)?).await?.into_keys();
    assert_eq!(BTreeSet::from_iter(served), described.collect());
    Ok(())
}

/// Sends an unknown parameter to each route. The error lists the parameters that the route accepts,
/// and these must match the description.
#[tokio::test(start_paused = true)]
async fn each_parameter_is_described() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster, true)?;
    let mut operations = operations(&server).await?;
    let broadcast = operations.remove("POST /messages").ok_or("no broadcast")?;
    assert!(broadcast.iter().all(|name| is_broadcast_parameter(name)));
    operations.remove("GET /updates");
    for (request, described) in operations {
        let name = if request.ends_with('/') { "a" } else { "" };
        let (_, reason) = server.call(&format!("{request}{name}?unknown"), "1").await?;
        let taken = reason.split_once("this request takes ").map_or("none", |it| it.1.trim());
        let taken = taken.split(", ").filter(|name| *name != "none");
        // This route reads `stored` only to explain why it is refused.
        let taken = taken.filter(|name| (&request[..], *name) != ("POST /publish/", "stored"));
        assert_eq!(described, taken.map(String::from).collect(), "{request} in openapi.json");
    }
    Ok(())
}
