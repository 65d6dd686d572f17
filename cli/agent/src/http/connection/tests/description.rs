//! Checks that the OpenAPI description matches the server's routes and parameters.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::http::routes::ROUTES;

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
    let described = operations(&Server::new(&cluster)?).await?.into_keys();
    assert_eq!(BTreeSet::from_iter(served), described.collect());
    Ok(())
}

/// Completes an operation whose path ends with a name, and appends a query string.
fn request(operation: &str, query: &str) -> String {
    let has_name = operation.ends_with('/') && operation != "GET /";
    let name = if has_name { "a" } else { "" };
    format!("{operation}{name}?{query}")
}

#[tokio::test(start_paused = true)]
async fn each_route_refuses_an_unknown_parameter_and_names_the_described_ones() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    for (operation, described) in operations(&server).await? {
        let known = Vec::from_iter(described).join(", ");
        let known = if known.is_empty() { "none" } else { &known };
        let expected =
            format!(r#"the parameter "at-least" is unknown; this request takes {known}"#);
        let (status, reason) = server.call(&request(&operation, "at-least=9"), "1").await?;
        assert_eq!((status, reason.trim_end()), (400, &*expected), "{operation}");
    }
    let status = server.service.status();
    assert!(status.totals.sent == 0 && status.gauges.is_empty() && status.map.keys == 0);
    Ok(())
}

/// Only a handler that reads a parameter notices that the parameter is repeated or invalid.
#[tokio::test(start_paused = true)]
async fn each_described_parameter_is_read() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    for (operation, described) in operations(&server).await? {
        for name in described {
            let request = request(&operation, &format!("{name}=x&{name}=x"));
            let (status, reason) = server.call(&request, "1").await?;
            assert!(status == 400 && reason.contains(&format!("`{name}`")), "{request}: {reason}");
        }
    }
    Ok(())
}
