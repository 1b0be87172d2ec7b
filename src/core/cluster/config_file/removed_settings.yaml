# What Kubernetes 1.MINOR lacks and an older version has. Up to 1.30, an entry also covers the versions since the entry before it.
# For a new release, compare these with the previous one in kubernetes/kubernetes: cmd/kubeadm/app/features/features.go,
# test/compatibility_lifecycle/reference/versioned_feature_list.yaml, plugin/pkg/admission, and cmd/*/app/options.

- minor: 24
  flags:
    /apiServer/extraArgs: [insecure-port]

- minor: 25
  kubeadmGates: [IPv6DualStack]
  admissionPlugins: [PodSecurityPolicy]
  flags:
    /apiServer/extraArgs: [insecure-bind-address, kubelet-https, service-account-api-audiences]
    /controllerManager/extraArgs: [address, port, experimental-cluster-signing-duration,
      horizontal-pod-autoscaler-use-rest-clients]
    /scheduler/extraArgs: [address, port, policy-config-file]
    /nodeRegistration/kubeletExtraArgs: [cni-bin-dir, cni-cache-dir, cni-conf-dir, docker-endpoint, dynamic-config-dir,
      image-pull-progress-deadline, network-plugin, network-plugin-mtu, non-masquerade-cidr]
  gates: [AllowInsecureBackendProxy, BalanceAttachedNodeVolumes, BoundServiceAccountTokenVolume, CRIContainerLogRotation,
    CSIMigrationvSphereComplete, CSIServiceAccountToken, CSIVolumeFSGroupPolicy, ConfigurableFSGroupPolicy, CronJobControllerV2,
    EndpointSlice, EndpointSliceNodeName, EndpointSliceProxying, ExternalPolicyForExternalIP, GenericEphemeralVolume,
    HugePageStorageMediumSize, IPv6DualStack, ImmutableEphemeralVolumes, IngressClassNamespacedParams, LegacyNodeRoleBehavior,
    NamespaceDefaultLabelName, NodeDisruptionExclusion, NodeLease, PodDisruptionBudget, RootCAConfigMap, RunAsGroup, RuntimeClass,
    SCTPSupport, ServiceAccountIssuerDiscovery, ServiceAppProtocol, ServiceNodeExclusion, ServiceTopology, SetHostnameAsFQDN,
    StartupProbe, StorageObjectInUseProtection, StreamingProxyRedirects, SupportNodePidsLimit, SupportPodPidsLimit, Sysctls,
    TTLAfterFinished, ValidateProxyRedirects, VolumeSnapshotDataSource, VolumeSubpath, WarningHeaders,
    WindowsEndpointSliceProxying]

- minor: 28
  kubeadmGates: [UnversionedKubeletConfigMap]
  flags:
    /controllerManager/extraArgs: [enable-taint-manager, pod-eviction-timeout]
    /scheduler/extraArgs: [lock-object-name, lock-object-namespace]
    /nodeRegistration/kubeletExtraArgs: [container-runtime, master-service-namespace]
  gates: [AdvancedAuditing, CSIInlineVolume, CSIMigration, CSIMigrationAWS, CSIMigrationAzureDisk, CSIMigrationGCE,
    CSIMigrationOpenStack, CSIStorageCapacity, CSRDuration, ControllerManagerLeaderMigration, DaemonSetUpdateSurge,
    DefaultPodTopologySpread, DelegateFSGroupToCSIDriver, DevicePlugins, DisableAcceleratorUsageMetrics, DryRun,
    DynamicKubeletConfig, EndpointSliceTerminatingCondition, EphemeralContainers, ExpandCSIVolumes, ExpandInUsePersistentVolumes,
    ExpandPersistentVolumes, IdentifyPodOS, IndexedJob, KubeletCredentialProviders, LocalStorageCapacityIsolation,
    MixedProtocolLBService, NetworkPolicyEndPort, NetworkPolicyStatus, NonPreemptingPriority, PodAffinityNamespaceSelector,
    PodHasNetworkCondition, PodOverhead, PodSecurity, PreferNominatedNode, ServiceIPStaticSubrange, ServiceInternalTrafficPolicy,
    ServiceLBNodePortControl, ServiceLoadBalancerClass, StatefulSetMinReadySeconds, SuspendJob,
    UserNamespacesStatelessPodsSupport, WindowsHostProcessContainers]

- minor: 30
  admissionPlugins: [SecurityContextDeny]
  gates: [APISelfSubjectReview, CSIMigrationAzureFile, CSIMigrationvSphere, CronJobTimeZone, DownwardAPIHugePages,
    ExpandedDNSConfig, ExperimentalHostUserNamespaceDefaulting, GRPCContainerProbe, IPTablesOwnershipCleanup,
    JobMutableNodeSchedulingDirectives, JobTrackingWithFinalizers, KubeletPodResources, KubeletPodResourcesGetAllocatable,
    LegacyServiceAccountTokenNoAutoGeneration, LegacyServiceAccountTokenTracking, MinimizeIPTablesRestore,
    MultiCIDRRangeAllocator, OpenAPIV3, ProbeTerminationGracePeriod, ProxyTerminatingEndpoints, RetroactiveDefaultStorageClass,
    SeccompDefault, SecurityContextDeny, TopologyManager]

- minor: 31
  kubeadmGates: [UpgradeAddonsBeforeControlPlane]
  admissionPlugins: [PersistentVolumeLabel]
  flags:
    /controllerManager/extraArgs: [horizontal-pod-autoscaler-downscale-delay, horizontal-pod-autoscaler-upscale-delay,
      volume-host-allow-local-loopback, volume-host-cidr-denylist]
    /nodeRegistration/kubeletExtraArgs: [iptables-drop-bit, iptables-masquerade-bit, keep-terminated-pod-volumes]
  gates: [APIPriorityAndFairness, CSIMigrationRBD, CSINodeExpandSecret, ConsistentHTTPGetHandlers,
    CustomResourceValidationExpressions, DefaultHostNetworkHostPortsInPodTemplates, InTreePluginAWSUnregister,
    InTreePluginAzureDiskUnregister, InTreePluginAzureFileUnregister, InTreePluginGCEUnregister, InTreePluginOpenStackUnregister,
    InTreePluginRBDUnregister, InTreePluginvSphereUnregister, JobReadyPods, ReadWriteOncePod, ServiceNodePortStaticSubrange,
    SkipReadOnlyValidationGCE]

- minor: 32
  gates: [CloudDualStackNodeIPs, DRAControlPlaneController, HPAContainerMetrics, KMSv2, KMSv2KDF,
    LegacyServiceAccountTokenCleanUp, MinDomainsInPodTopologySpread, NewVolumeManagerReconstruction, NodeOutOfServiceVolumeDetach,
    PodHostIPs, ServerSideApply, ServerSideFieldValidation, StableLoadBalancerNodeSet, ValidatingAdmissionPolicy,
    ZeroLimitedNominalConcurrencyShares]

- minor: 33
  kubeadmGates: [EtcdLearnerMode]
  flags:
    /apiServer/extraArgs: [cloud-provider, cloud-config]
  gates: [APIListChunking, AdmissionWebhookMatchConditions, AggregatedDiscoveryEndpoint, AppArmor, AppArmorFields, CPUManager,
    DisableCloudProviders, DisableKubeletCloudCredentialProviders, EfficientWatchResumption, JobPodFailurePolicy,
    KubeProxyDrainingTerminatingNodes, PDBUnhealthyPodEvictionPolicy, PersistentVolumeLastPhaseTransitionTime, RemainingItemCount,
    VolumeCapacityPriority, WatchBookmark]

- minor: 34
  flags:
    /nodeRegistration/kubeletExtraArgs: [cloud-config, register-schedulable]
  gates: [DevicePluginCDIDevices, ElasticIndexedJob, LegacySidecarContainers, PodDisruptionConditions, StatefulSetStartOrdinal]

- minor: 35
  kubeadmGates: [WaitForAllControlPlaneComponents]
  flags:
    /nodeRegistration/kubeletExtraArgs: [pod-infra-container-image]
  gates: [AllowServiceLBStatusOnNonLB, ComponentSLIs, CronJobsScheduledAnnotation, LoadBalancerIPMode, PodIndexLabel,
    ProbeHostPodSecurityStandards, SizeMemoryBackedVolumes, StatefulSetAutoDeletePVC, StrictCostEnforcementForVAP,
    StrictCostEnforcementForWebhooks, UserNamespacesPodSecurityStandards]

- minor: 36
  kubeadmGates: [ControlPlaneKubeletLocalMode]
  gates: [CSIMigrationPortworx, HonorPVReclaimPolicy, InPlacePodVerticalScalingAllocatedStatus, InTreePluginPortworxUnregister,
    MemoryManager, ServiceTrafficDistribution, StructuredAuthorizationConfiguration, TopologyAwareHints,
    WatchFromStorageWithoutResourceVersion]

- minor: 37
  kubeadmGates: [NodeLocalCRISocket, PublicKeysECDSA]
  gates: [APIServerTracing, AnonymousAuthConfigurableEndpoints, AnyVolumeDataSource, AuthorizeNodeWithSelectors,
    AuthorizeWithSelectors, BtreeWatchCache, ConsistentListFromCache, GangScheduling, JobBackoffLimitPerIndex,
    JobPodReplacementPolicy, JobSuccessPolicy, LogarithmicScaleDown, OrderedNamespaceDeletion, PodLifecycleSleepAction,
    PodLifecycleSleepActionAllowZero, PreventStaticPodAPIReferences, RelaxedDNSSearchValidation,
    ResilientWatchCacheInitialization, RetryGenerateName, SchedulerQueueingHints, SidecarContainers,
    StreamingCollectionEncodingToJSON, StreamingCollectionEncodingToProtobuf, StructuredAuthenticationConfiguration,
    WorkloadAwarePreemption]

- minor: 38
  gates: [AggregatedDiscoveryRemoveBetaType, AllowOverwriteTerminationGracePeriodSeconds, CRDValidationRatcheting,
    CustomResourceFieldSelectors, DisableAllocatorDualWrite, DynamicResourceAllocation, ExecProbeTimeout,
    InPlacePodVerticalScaling, JobManagedBy, KubeletTracing, MatchLabelKeysInPodAffinity, MultiCIDRServiceAllocator,
    NFTablesProxyMode, NodeSwap, PodGroupPreemptionPolicy, PodSchedulingReadiness, PreferSameTrafficDistribution,
    RecoverVolumeExpansionFailure, RecursiveReadOnlyMounts, RelaxedEnvironmentVariableValidation, SeparateTaintEvictionController,
    ServiceAccountTokenJTI, ServiceAccountTokenNodeBinding, ServiceAccountTokenNodeBindingValidation,
    ServiceAccountTokenPodNodeInfo, SupplementalGroupsPolicy, SystemdWatchdog, WinDSR, WinOverlay, WindowsHostNetwork]
