//! The fields of kubeadm's documents in v1beta3 and v1beta4, as of Kubernetes 1.37.

use super::shape::Shape::{self, Any, Boolean, Fields, Flags, List, Number, OnlyIn, Text};
use super::shape::TEXTS;
use crate::kubeadm::api_versions::{V1BETA3, V1BETA4};

pub(super) const NAME_AND_VALUE: Shape = Fields(&[("name", Text), ("value", Text)]);

const ENV: Shape = OnlyIn(
    V1BETA4,
    &List(&Fields(&[
        ("name", Text),
        ("value", Text),
        ("valueFrom", Any),
    ])),
);

const VOLUMES: Shape = List(&Fields(&[
    ("name", Text),
    ("hostPath", Text),
    ("mountPath", Text),
    ("readOnly", Boolean),
    ("pathType", Text),
]));

const COMPONENT: Shape = Fields(&[
    ("extraArgs", Flags),
    ("extraVolumes", VOLUMES),
    ("extraEnvs", ENV),
]);

const API_SERVER: Shape = Fields(&[
    ("extraArgs", Flags),
    ("extraVolumes", VOLUMES),
    ("extraEnvs", ENV),
    ("certSANs", TEXTS),
    ("timeoutForControlPlane", OnlyIn(V1BETA3, &Text)),
]);

const LOCAL_ETCD: Shape = Fields(&[
    ("imageRepository", Text),
    ("imageTag", Text),
    ("dataDir", Text),
    ("extraArgs", Flags),
    ("extraEnvs", ENV),
    ("serverCertSANs", TEXTS),
    ("peerCertSANs", TEXTS),
]);

const EXTERNAL_ETCD: Shape = Fields(&[
    ("endpoints", TEXTS),
    ("httpEndpoints", OnlyIn(V1BETA4, &TEXTS)),
    ("caFile", Text),
    ("certFile", Text),
    ("keyFile", Text),
]);

const DNS: Shape = Fields(&[
    ("imageRepository", Text),
    ("imageTag", Text),
    ("disabled", OnlyIn(V1BETA4, &Boolean)),
]);

pub(super) const CLUSTER: Shape = Fields(&[
    ("apiVersion", Text),
    ("kind", Text),
    (
        "etcd",
        Fields(&[("local", LOCAL_ETCD), ("external", EXTERNAL_ETCD)]),
    ),
    (
        "networking",
        Fields(&[
            ("serviceSubnet", Text),
            ("podSubnet", Text),
            ("dnsDomain", Text),
        ]),
    ),
    ("kubernetesVersion", Text),
    ("controlPlaneEndpoint", Text),
    ("apiServer", API_SERVER),
    ("controllerManager", COMPONENT),
    ("scheduler", COMPONENT),
    ("dns", DNS),
    ("proxy", OnlyIn(V1BETA4, &Fields(&[("disabled", Boolean)]))),
    ("certificatesDir", Text),
    ("imageRepository", Text),
    ("featureGates", Shape::Map(&Boolean)),
    ("clusterName", Text),
    ("encryptionAlgorithm", OnlyIn(V1BETA4, &Text)),
    ("certificateValidityPeriod", OnlyIn(V1BETA4, &Text)),
    ("caCertificateValidityPeriod", OnlyIn(V1BETA4, &Text)),
]);

const NODE_REGISTRATION: Shape = Fields(&[
    ("name", Text),
    ("criSocket", Text),
    (
        "taints",
        List(&Fields(&[
            ("key", Text),
            ("value", Text),
            ("effect", Text),
            ("timeAdded", Any),
        ])),
    ),
    ("kubeletExtraArgs", Flags),
    ("ignorePreflightErrors", TEXTS),
    ("imagePullPolicy", Text),
    ("imagePullSerial", OnlyIn(V1BETA4, &Boolean)),
]);

const LOCAL_API_ENDPOINT: Shape = Fields(&[("advertiseAddress", Text), ("bindPort", Number)]);

const PATCHES: Shape = Fields(&[("directory", Text)]);

const TIMEOUTS: Shape = OnlyIn(
    V1BETA4,
    &Fields(&[
        ("controlPlaneComponentHealthCheck", Text),
        ("kubeletHealthCheck", Text),
        ("kubernetesAPICall", Text),
        ("etcdAPICall", Text),
        ("tlsBootstrap", Text),
        ("discovery", Text),
        ("upgradeManifests", Text),
    ]),
);

const BOOTSTRAP_TOKEN: Shape = Fields(&[
    ("token", Any),
    ("description", Text),
    ("ttl", Text),
    ("expires", Any),
    ("usages", TEXTS),
    ("groups", TEXTS),
]);

// Secrets have `Any`: they are replaced, so a placeholder in their place is no mistake.
pub(super) const INIT: Shape = Fields(&[
    ("apiVersion", Text),
    ("kind", Text),
    ("bootstrapTokens", List(&BOOTSTRAP_TOKEN)),
    ("dryRun", OnlyIn(V1BETA4, &Boolean)),
    ("nodeRegistration", NODE_REGISTRATION),
    ("localAPIEndpoint", LOCAL_API_ENDPOINT),
    ("certificateKey", Any),
    ("skipPhases", TEXTS),
    ("patches", PATCHES),
    ("timeouts", TIMEOUTS),
]);

const DISCOVERY: Shape = Fields(&[
    (
        "bootstrapToken",
        Fields(&[
            ("token", Any),
            ("apiServerEndpoint", Text),
            ("caCertHashes", Any),
            ("unsafeSkipCAVerification", Boolean),
        ]),
    ),
    ("file", Fields(&[("kubeConfigPath", Text)])),
    ("tlsBootstrapToken", Any),
    ("timeout", OnlyIn(V1BETA3, &Text)),
]);

pub(super) const JOIN: Shape = Fields(&[
    ("apiVersion", Text),
    ("kind", Text),
    ("dryRun", OnlyIn(V1BETA4, &Boolean)),
    ("nodeRegistration", NODE_REGISTRATION),
    ("caCertPath", Text),
    ("discovery", DISCOVERY),
    (
        "controlPlane",
        Fields(&[
            ("localAPIEndpoint", LOCAL_API_ENDPOINT),
            ("certificateKey", Any),
        ]),
    ),
    ("skipPhases", TEXTS),
    ("patches", PATCHES),
    ("timeouts", TIMEOUTS),
]);
