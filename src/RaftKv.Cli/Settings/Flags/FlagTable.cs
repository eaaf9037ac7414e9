namespace RaftKv.Cli.Settings;

/// <summary>The flags of etcd 3.5 to 3.7, and a few of RaftKv's own.</summary>
internal static class FlagTable
{
    public const string DefaultClientUrls = "http://localhost:2379";
    public const string DefaultPeerUrls = "http://localhost:2380";

    /// <summary>The flags that have an effect.</summary>
    public static IReadOnlyList<FlagDefinition> SupportedFlags { get; } =
        [.. MemberFlags(), .. ClusteringFlags(), .. SecurityFlags(), .. MonitoringFlags(), .. TracingFlags(), .. RaftKvFlags()];

    /// <summary>The flags for features that RaftKv lacks or manages automatically. <see cref="FlagDefinition.Help"/> gives the reason.</summary>
    public static IReadOnlyList<FlagDefinition> IgnoredFlags { get; } = [.. IgnoredStorageFlags(), .. IgnoredProtocolFlags()];

    /// <summary>All flags, by each of their names.</summary>
    public static IReadOnlyDictionary<string, FlagDefinition> FlagsByName { get; } = SupportedFlags.Concat(IgnoredFlags).Concat(DiscoveryFlags())
        .Append(new FlagDefinition("proxy", FlagKind.Text, "off"))
        .SelectMany(flag => flag.NameAndAliases.Select(name => (name, flag))).ToDictionary();

    /// <summary>The discovery flags, which are unsupported. Ignoring them would make each member bootstrap its own cluster.</summary>
    public static IEnumerable<FlagDefinition> DiscoveryFlags() =>
        CreateFlags(FlagKind.Text, "", "discovery", "discovery-srv", "discovery-token", "discovery-endpoints");

    private static IEnumerable<FlagDefinition> MemberFlags() =>
    [
        new("name", FlagKind.Text, "default", "this member's name"),
        new("data-dir", FlagKind.Text, "", "the data directory; default NAME.etcd"),
        new("wal-dir", FlagKind.Text, "", "a separate directory for the write-ahead log"),
        new("listen-client-urls", FlagKind.Urls, DefaultClientUrls, "URLs to listen on for clients; gRPC and HTTP share a port"),
        new("listen-client-http-urls", FlagKind.Urls, "", "URLs to listen on for HTTP; the client URLs then serve only gRPC"),
        new("listen-peer-urls", FlagKind.Urls, DefaultPeerUrls, "URLs to listen on for other members"),
        new("heartbeat-interval", FlagKind.Number, "100", "milliseconds; only checked to be at most a fifth of the election timeout"),
        new("election-timeout", FlagKind.Number, "1000", "milliseconds without a heartbeat until another member campaigns"),
        new("quota-backend-bytes", FlagKind.Number, "0", "the maximum store size; 0 for 2 GiB, negative for no limit"),
        new("max-txn-ops", FlagKind.Number, "128", "the maximum number of comparisons or operations in a transaction"),
        new("max-request-bytes", FlagKind.Number, "1572864", "the maximum request size"),
        new("max-concurrent-streams", FlagKind.Number, "4294967295", "the maximum number of concurrent calls on a connection"),
        new("socket-reuse-port", FlagKind.Switch, "false", "let other processes bind the client ports too"),
        new("grpc-keepalive-interval", FlagKind.Duration, "2h", "how long a client can be idle before it is pinged; 0 disables pings"),
        new("grpc-keepalive-timeout", FlagKind.Duration, "20s", "how long to wait for the response to a ping"),
        new("config-file", FlagKind.Text, "", "a YAML or JSON file with these settings; flags and variables are then ignored"),
    ];

    private static IEnumerable<FlagDefinition> ClusteringFlags() =>
    [
        new("initial-advertise-peer-urls", FlagKind.Urls, DefaultPeerUrls, "where the other members reach this one"),
        new("advertise-client-urls", FlagKind.Urls, DefaultClientUrls, "where clients reach this member"),
        new("initial-cluster", FlagKind.Text, "", "all initial members: name=url,name=url"),
        new("initial-cluster-token", FlagKind.Text, "etcd-cluster", "distinguishes clusters that are bootstrapped with the same URLs"),
        new("initial-cluster-state", FlagKind.Choice, "new", "new bootstraps a cluster, existing joins one", "new", "existing"),
        new("strict-reconfig-check", FlagKind.Switch, "true", "refuse membership changes that would lose the quorum"),
        new("max-learners", FlagKind.Number, "1", "the maximum number of learners"),
        new("auto-compaction-mode", FlagKind.Text, "periodic", "periodic or revision"),
        new("auto-compaction-retention", FlagKind.Text, "0", "how much history is kept: hours or a duration, or revisions; 0 keeps all"),
        new("force-new-cluster", FlagKind.Switch, "false", "turn this member's data into a one-member cluster"),
    ];

    /// <summary>Flags that decide who may connect, and how.</summary>
    public static IEnumerable<FlagDefinition> SecurityFlags() =>
    [
        new("cert-file", FlagKind.Text, "", "the server's certificate for clients"),
        new("key-file", FlagKind.Text, "", "the private key of --cert-file"),
        new("client-cert-auth", FlagKind.Switch, "false", "require client certificates, and take their common name as the user"),
        new("trusted-ca-file", FlagKind.Text, "", "the CA that must have signed client certificates"),
        new("peer-cert-file", FlagKind.Text, "", "this member's certificate for other members"),
        new("peer-key-file", FlagKind.Text, "", "the private key of --peer-cert-file"),
        new("peer-client-cert-auth", FlagKind.Switch, "false", "require certificates from other members"),
        new("peer-trusted-ca-file", FlagKind.Text, "", "the CA that must have signed members' certificates"),
        new("auto-tls", FlagKind.Switch, "false", "generate a certificate for clients"),
        new("peer-auto-tls", FlagKind.Switch, "false", "generate a certificate for other members, and accept any of theirs"),
        new("self-signed-cert-validity", FlagKind.Number, "1", "years for which generated certificates are valid"),
        new("peer-client-cert-file", FlagKind.Text, "", "another certificate for the connections that this member opens"),
        new("peer-client-key-file", FlagKind.Text, "", "the private key of --peer-client-cert-file"),
        new("client-crl-file", FlagKind.Text, "", "a revocation list for client certificates"),
        new("peer-crl-file", FlagKind.Text, "", "a revocation list for members' certificates"),
        new("client-cert-allowed-hostname", FlagKind.Text, "", "hosts, one of which a client's certificate must name"),
        new("client-cert-allowed-cn", FlagKind.Text, "", "common names, one of which a client's certificate must have"),
        new("peer-cert-allowed-hostname", FlagKind.Text, "", "hosts, one of which a member's certificate must name"),
        new("peer-cert-allowed-cn", FlagKind.Text, "", "common names, one of which a member's certificate must have"),
        new("peer-skip-client-san-verification", FlagKind.Switch, "false", "let members connect from any address") { HasExperimentalAlias = true },
        new("tls-min-version", FlagKind.Text, "TLS1.2", "TLS1.2 or TLS1.3"),
        new("tls-max-version", FlagKind.Text, "", "TLS1.2 or TLS1.3"),
        new("cipher-suites", FlagKind.Text, "", "cipher suites for TLS 1.2, separated by commas"),
        new("cors", FlagKind.Text, "", "origins whose pages may call the JSON gateway, or * for all"),
        new("host-whitelist", FlagKind.Text, "*", "host names by which HTTP without TLS may reach the server"),
        new("auth-token", FlagKind.Text, "simple", "simple, or jwt with its options"),
        new("auth-token-ttl", FlagKind.Number, "300", "seconds after which an unused simple token expires"),
        new("bcrypt-cost", FlagKind.Number, "10", "the cost of hashing a password, 4 to 31"),
    ];

    private static IEnumerable<FlagDefinition> MonitoringFlags() =>
    [
        new("listen-metrics-urls", FlagKind.Urls, "", "more addresses for /metrics and /health"),
        new("metrics", FlagKind.Choice, "basic", "basic, or extensive with the duration of calls", "basic", "extensive"),
        new("log-level", FlagKind.Text, "info", "debug, info, warn, error, panic or fatal"),
        new("log-outputs", FlagKind.Text, "default", "stderr, stdout or files, separated by commas"),
        new("log-format", FlagKind.Text, "json", "json, or console for human-readable lines"),
        new("enable-log-rotation", FlagKind.Switch, "false", "start a new file when the one in --log-outputs is full"),
        new("log-rotation-config-json", FlagKind.Text, "{}", "maxsize (100 MiB), maxage (days), maxbackups, localtime and compress"),
        new("enable-grpc-gateway", FlagKind.Switch, "true", "serve the API as JSON too"),
        .. WithExperimentalAlias(
            new("warning-apply-duration", FlagKind.Duration, "100ms", "a key-value request that takes longer is logged as slow"),
            new("warning-unary-request-duration", FlagKind.Duration, "300ms", "any slower request is logged with its client"),
            new("watch-progress-notify-interval", FlagKind.Duration, "0s", "how often idle watches get a progress notification")),
    ];

    private static IEnumerable<FlagDefinition> TracingFlags() => WithExperimentalAlias(
        new("enable-distributed-tracing", FlagKind.Switch, "false", "send traces of calls to an OpenTelemetry collector"),
        new("distributed-tracing-address", FlagKind.Text, "localhost:4317", "the collector's OTLP gRPC address"),
        new("distributed-tracing-service-name", FlagKind.Text, "etcd", "the service's name in traces"),
        new("distributed-tracing-instance-id", FlagKind.Text, "", "this member's name in traces"),
        new("distributed-tracing-sampling-rate", FlagKind.Number, "0", "calls per million to trace, besides those that clients trace"));

    private static IEnumerable<FlagDefinition> RaftKvFlags() =>
    [
        new("enable-console", FlagKind.Switch, "false", "serve the web console at /console on the client port"),
        new("stated-version", FlagKind.Text, Etcd.EtcdApiOptions.EtcdVersion, "the etcd version to report to clients, such as 3.7.1"),
        new("activate-formats", FlagKind.Switch, "true", "use a new data format as soon as all members support it; false keeps a rollback possible"),
        new("backup-encryption-key-file", FlagKind.Text, "", "a file with the key that encrypts backups, and decrypts them for a restore"),
        new("previous-backup-encryption-key-file", FlagKind.Text, "", "a file with the old key, while you rotate it"),
        .. OptionsFlagBinder<BackupOptions>.FlagDefinitions,
        .. OptionsFlagBinder<RestoreOptions>.FlagDefinitions,
        .. OptionsFlagBinder<KeyValueStoreOptions>.FlagDefinitions,
    ];

    private static IEnumerable<FlagDefinition> IgnoredStorageFlags()
    {
        const string LogTruncationReason = "checkpoints and log truncation are triggered by size";
        const string DatabaseReason = "the store has no memory map or batch settings";
        const string SpaceReason = "compaction and space reclamation run incrementally, in the background";
        const string HashCheckReason = "members always compare their states";
        return
        [
            .. CreateFlags(FlagKind.Number, LogTruncationReason, "snapshot-count", "max-snapshots", "max-wals", "wal-file-size"),
            .. WithExperimentalAlias([.. CreateFlags(FlagKind.Number, LogTruncationReason, "snapshot-catchup-entries")]),
            .. CreateFlags(FlagKind.Number, DatabaseReason, "backend-batch-limit"),
            .. CreateFlags(FlagKind.Duration, DatabaseReason, "backend-batch-interval"),
            .. CreateFlags(FlagKind.Text, DatabaseReason, "backend-bbolt-freelist-type"),
            .. CreateFlags(FlagKind.Switch, DatabaseReason, "experimental-txn-mode-write-with-shared-buffer"),
            .. WithExperimentalAlias([.. CreateFlags(FlagKind.Switch, DatabaseReason, "memory-mlock")]),
            .. WithExperimentalAlias(
                [.. CreateFlags(FlagKind.Number, SpaceReason, "compaction-batch-limit", "bootstrap-defrag-threshold-megabytes")]),
            .. WithExperimentalAlias([.. CreateFlags(FlagKind.Duration, SpaceReason, "compaction-sleep-interval")]),
            .. CreateFlags(FlagKind.Switch, SpaceReason, "experimental-stop-grpc-service-on-defrag"),
            .. CreateFlags(FlagKind.Switch, HashCheckReason, "experimental-initial-corrupt-check", "experimental-compact-hash-check-enabled"),
            .. WithExperimentalAlias([.. CreateFlags(FlagKind.Duration, HashCheckReason, "corrupt-check-time", "compact-hash-check-time")]),
            .. CreateFlags(FlagKind.Switch, "nothing is acknowledged before it is durable", "unsafe-no-fsync"),
        ];
    }

    private static IEnumerable<FlagDefinition> IgnoredProtocolFlags()
    {
        const string NoV2Reason = "there is no v2 API";
        const string NoDiscoveryReason = "discovery is not supported";
        return
        [
            .. CreateFlags(FlagKind.Switch, "it is always on", "pre-vote", "socket-reuse-address", "experimental-enable-lease-checkpoint",
                "experimental-enable-lease-checkpoint-persist"),
            .. CreateFlags(
                FlagKind.Switch, "a single member becomes the leader immediately, and others wait for a leader", "initial-election-tick-advance"),
            .. CreateFlags(FlagKind.Duration, "clients may ping as often as they like", "grpc-keepalive-min-time"),
            .. CreateFlags(FlagKind.Duration, "connections between members detect failures automatically", "raft-read-timeout", "raft-write-timeout"),
            .. WithExperimentalAlias([.. CreateFlags(FlagKind.Duration, "there are no downgrades", "downgrade-check-time")]),
            .. CreateFlags(FlagKind.Switch, "it configures the Go runtime", "enable-pprof"),
            .. CreateFlags(FlagKind.Text, "there is one logger", "logger"),
            .. CreateFlags(FlagKind.Text, "feature gates apply only to etcd", "feature-gates"),
            .. CreateFlags(FlagKind.Text, "the JSON gateway opens no connection", "client-cert-file", "client-key-file"),
            .. CreateFlags(FlagKind.Switch, NoV2Reason, "enable-v2"),
            .. CreateFlags(FlagKind.Text, NoV2Reason, "v2-deprecation", "experimental-enable-v2v3"),
            .. CreateFlags(FlagKind.Number, NoV2Reason, "proxy-failure-wait", "proxy-refresh-interval", "proxy-dial-timeout", "proxy-write-timeout",
                "proxy-read-timeout"),
            .. CreateFlags(
                FlagKind.Text, NoDiscoveryReason, "discovery-fallback", "discovery-proxy", "discovery-srv-name", "discovery-cert", "discovery-key",
                "discovery-cacert", "discovery-user", "discovery-password"),
            .. CreateFlags(FlagKind.Duration, NoDiscoveryReason, "discovery-dial-timeout", "discovery-request-timeout", "discovery-keepalive-time",
                "discovery-keepalive-timeout"),
            .. CreateFlags(FlagKind.Switch, NoDiscoveryReason, "discovery-insecure-transport", "discovery-insecure-skip-tls-verify"),
            .. CreateFlags(FlagKind.Ignored, "etcd ignores it too", "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config",
                "force", "max-result-buffer", "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval",
                "snapshot", "v", "vv"),
        ];
    }

    private static IEnumerable<FlagDefinition> WithExperimentalAlias(params FlagDefinition[] flags) =>
        flags.Select(flag => flag with { HasExperimentalAlias = true });

    private static IEnumerable<FlagDefinition> CreateFlags(FlagKind kind, string ignoreReason, params string[] names) =>
        names.Select(name => new FlagDefinition(name, kind, "", ignoreReason));
}
