//! Settings that were renamed. The earlier name still works, with its earlier unit.
//!
//! Each source (flags, environment variables or the file) may use only one of the two names.
//! Precedence between sources applies regardless of the name: a flag with the earlier name
//! overrides a file key with the current name.

use anyhow::{Result, ensure};

use super::Flags;

macro_rules! renamed {
    ($($earlier:ident => $current:ident,)+) => {
        /// The earlier and the current key of each renamed setting.
        pub(super) const RENAMED: &[[&str; 2]] = &[$([stringify!($earlier), stringify!($current)]),+];

        /// Clears both names of a renamed setting in `settings` if `higher`, a source of higher
        /// precedence, sets either name.
        pub(super) fn remove_overridden(settings: &mut Flags, higher: &Flags) {
            $(if higher.$earlier.is_some() || higher.$current.is_some() {
                settings.$earlier = None;
                settings.$current = None;
            })+
        }

        /// Fails if `source` sets both names of a setting. `spell` formats a key for the error
        /// message, for example as a flag.
        pub(super) fn check(source: &Flags, spell: fn(&str) -> String) -> Result<()> {
            $(ensure!(
                source.$earlier.is_none() || source.$current.is_none(),
                "{} and {} are the same setting; remove one of them",
                spell(stringify!($earlier)),
                spell(stringify!($current)),
            );)+
            Ok(())
        }
    };
}

renamed! {
    upkeep_ms => probe_interval,
    period_ms => gossip_interval,
    hot => stall_timeout,
    margin => fanout_margin,
}
