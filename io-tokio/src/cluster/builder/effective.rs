//! Merges the three sources of a builder's values: its methods override its `Settings`, and these override its `Config`.

use std::time::Duration;

use rumormill_contract::wire::DEFAULT_MAX_DATAGRAM;
use rumormill_core::cluster::{Config, ForwardSecrecy, Preset};

use super::ClusterBuilder;
use super::settings::SettingsError;
use crate::cluster::Transport;
#[cfg(feature = "tls")]
use crate::cluster::tls::TlsConfig;
use crate::net::network::Network;
use crate::net::udp::Udp;

impl ClusterBuilder {
    /// Applies the settings to the `Config`, and to the fields that no method has set. Each public method that reads
    /// the builder calls this once, before anything else.
    pub(super) fn apply_settings(mut self) -> Result<Self, SettingsError> {
        let Some(settings) = self.settings.clone() else { return Ok(self) };
        if let Some(error) = settings.configure(&mut self.config).into_iter().next() {
            return Err(error);
        }
        self.bind = self.bind.or(settings.bind.map(|bind| bind.to_string()));
        self.advertise = self.advertise.or(settings.advertise.clone());
        self.seeds.extend(settings.join.iter().cloned());
        self.key_file = self.key_file.or(settings.key_file.clone());
        self.is_insecure |= settings.insecure;
        self.data_dir = self.data_dir.or(settings.data_dir.clone());
        self.transport = self.transport.or(settings.transport);
        // In the `Config` alone, a given 1200 would pass for the default, and grow over TCP.
        self.max_datagram = self.max_datagram.or(settings.max_datagram);

        #[cfg(feature = "tls")]
        self.tls_files()?;
        if settings.wants_tls() && !cfg!(feature = "tls") {
            return Err(SettingsError::TlsNotBuilt);
        }
        settings.check_encryption(&self.config, self.has_key(), self.has_tls())?;
        settings.check_adoption(self.data_dir.is_some())?;
        Ok(self)
    }

    pub(super) fn effective_config(&self) -> Config {
        let mut config = self.config.clone();
        config.name = self.name.clone().unwrap_or(config.name);
        config.label = self.label.clone().unwrap_or(config.label);
        config.zone = self.zone.clone().unwrap_or(config.zone);
        config.expected_size = self.expected_size.or(config.expected_size);
        config.scheduler = self.scheduler.or(config.scheduler);
        config.linger = self.linger.unwrap_or(config.linger);
        config.skip_lagging |= self.skips_lagging;
        config.tags.extend(self.tags.iter().cloned());
        if self.has_tls() && config.forward_secrecy == ForwardSecrecy::Require {
            // TLS always has forward secrecy, so the sessions inside it need no key exchange.
            config.forward_secrecy = ForwardSecrecy::Prefer;
        }
        if config.max_datagram == DEFAULT_MAX_DATAGRAM {
            let affordable = config.memory_limit.map_or(usize::MAX, |it| it / 100);
            config.max_datagram = affordable
                .clamp(DEFAULT_MAX_DATAGRAM, self.effective_transport().default_max_datagram());
        }
        config.short_segments = self.effective_transport() == Transport::Tcp;
        config.mtu_discovery = match (&self.network, self.effective_transport()) {
            // A simulated run must not depend on the system that it runs on.
            (Network::Memory(_), _) => config.mtu_discovery,
            (_, Transport::Udp) if Udp::SUPPORTS_MTU_DISCOVERY && self.socket.is_none() => {
                config.mtu_discovery.or(Some(true))
            }
            _ => None,
        };
        config.max_datagram = self.max_datagram.unwrap_or(config.max_datagram);
        config
    }

    /// The join timeout. A wide-area cluster gets a longer default, since a join with its key
    /// exchanges can take more than ten round trips.
    pub(super) fn effective_timeout(&self) -> Duration {
        let seconds = if self.config.preset == Preset::Wide { 20 } else { 10 };
        self.join_timeout.unwrap_or(Duration::from_secs(seconds))
    }

    pub(super) fn effective_transport(&self) -> Transport {
        if self.has_tls() { Transport::Tcp } else { self.transport.unwrap_or_default() }
    }

    pub(super) fn has_key(&self) -> bool {
        self.keys.is_some() || self.key_file.is_some()
    }

    pub(super) fn has_tls(&self) -> bool {
        self.security.is_encrypted() || self.settings.as_ref().is_some_and(|it| it.wants_tls())
    }

    /// The files of mutual TLS that the settings name, unless [`tls`](Self::tls) has supplied certificates.
    #[cfg(feature = "tls")]
    pub(super) fn tls_files(&self) -> Result<Option<TlsConfig>, SettingsError> {
        let files = match &self.settings {
            Some(settings) if !self.security.is_encrypted() => settings.tls()?,
            _ => None,
        };
        Ok(if self.config.client { files.map(TlsConfig::client_only) } else { files })
    }
}
