//! Prints the effective settings, as a configuration file or as JSON.

use anyhow::Result;
use rumormill_tokio::cluster::settings::read::in_seconds;
use serde_json::{Map, Value, json};

use super::{Arguments, Settings};
use crate::command::support::output::Output;

/// The placeholder printed instead of a handler's `env` values, which may be secrets. Cluster keys
/// and tokens need no placeholder, since the settings do not contain them.
const HIDDEN: &str = "<not shown>";

/// Prints the settings that are given, and the defaults of the others.
pub(in crate::command::node::run) fn print(
    arguments: &Arguments,
    settings: &Settings,
) -> Result<()> {
    let mut all: Map<String, Value> = serde_json::from_value(defaults(settings))?;
    all.extend(arguments.given()?);
    // A seed may be given without its port.
    all.insert("join".into(), json!(settings.join));
    let handlers = all.get_mut("handler").and_then(Value::as_array_mut).into_iter().flatten();
    handlers.filter_map(Value::as_object_mut).for_each(redact);
    let output = Output { json: arguments.json };
    if !arguments.json {
        output.say(toml::to_string(&all)?.trim_end());
    }
    output.document(&all)
}

/// The effective value of each setting that has a default.
fn defaults(settings: &Settings) -> Value {
    let config = &settings.config;
    let mut defaults = json!({
        "bind": settings.bind,
        "fanout_margin": config.fanout_margin,
        "gossip_interval": in_seconds(config.gossip_interval),
        "in_memory": settings.node.in_memory,
        "insecure": settings.node.insecure,
        "label": config.label,
        "lag_allowance": config.lag_allowance,
        "linger": in_seconds(config.linger),
        "loss": 0,
        "map_capacity": config.map_capacity,
        "max_datagram": config.max_datagram,
        "overlay": settings.is_overlay(),
        "pacing_interval": in_seconds(config.pacing_interval),
        "preset": config.preset,
        "print_messages": settings.prints_messages,
        "probe_interval": in_seconds(config.probe_interval()),
        "replace_crashed": config.replaces_crashed(),
        "skip_history": config.skip_history,
        "skip_lagging": config.skip_lagging,
        "stall_timeout": in_seconds(config.stall_timeout),
        "subscription_capacity": config.subscription_capacity,
        "tag": [],
        "value": config.value,
    });
    if let Some(retention) = config.chosen_retention() {
        defaults["member_retention"] = in_seconds(retention).into();
    }
    if settings.tls.is_some() {
        defaults["transport"] = json!(settings.transport);
    }
    if settings.node.key_file.is_some() {
        defaults["encryption"] = json!(config.encryption);
        defaults["forward_secrecy"] = json!(config.forward_secrecy);
    }
    if settings.operation.http.is_some() {
        defaults["http_require_token"] = settings.operation.http_require_token.into();
    }
    if let Some(overlay) = &config.overlay {
        defaults["size"] = overlay.initial_size.into();
        defaults["view"] = overlay.view.into();
    }
    defaults
}

/// Removes the secrets of a handler, and its unset keys, which TOML cannot express.
fn redact(handler: &mut Map<String, Value>) {
    handler.retain(|_, value| !value.is_null() && *value != json!({}));
    if let Some(Value::Object(variables)) = handler.get_mut("env") {
        variables.values_mut().for_each(|value| *value = HIDDEN.into());
    }
}
