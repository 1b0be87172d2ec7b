//! Which connections a proxy takes.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};

use joinder_model::event::Server;

/// What a proxy in front of the API servers needs to know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiServers {
    /// The ports of the API servers and of their endpoint.
    pub ports: Vec<u16>,
    /// A node that joins does not have the cluster's CA yet. `None` before `init`.
    pub authority: Option<AuthorityFiles>,
}

/// A CA's certificate and key, in PEM.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorityFiles {
    pub cert: String,
    pub key: String,
}

impl fmt::Debug for AuthorityFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AuthorityFiles").finish_non_exhaustive()
    }
}

/// The CA of a cluster that was initialized after the proxy had started.
pub(crate) type LateAuthority = Arc<Mutex<Option<AuthorityFiles>>>;

/// kubeadm's connections to one kind of server.
#[derive(Clone, Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) is_ipv6: bool,
    /// `None` for the connections to etcd.
    pub(crate) api_servers: Option<ApiServers>,
}

impl Traffic {
    pub(crate) fn server(&self) -> Server {
        match self.api_servers {
            Some(_) => Server::ApiServer,
            None => Server::Etcd,
        }
    }

    pub(super) fn loopback(&self) -> IpAddr {
        if self.is_ipv6 {
            Ipv6Addr::LOCALHOST.into()
        } else {
            Ipv4Addr::LOCALHOST.into()
        }
    }
}
