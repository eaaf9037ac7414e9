namespace RaftKv.Cli.Settings;

/// <summary>The flags of etcd 3.5, those of 3.6 that only dropped a prefix, and a few of RaftKv's own.</summary>
internal static class FlagTable
{
    public const string DefaultClientUrls = "http://localhost:2379";
    public const string DefaultPeerUrls = "http://localhost:2380";

    public static IReadOnlyDictionary<string, Flag> All { get; } =
        Member().Concat(Clustering()).Concat(Security()).Concat(Watching()).Concat(Own()).Concat(WithoutEffect()).Concat(NotOffered())
            .ToDictionary(flag => flag.Name);

    private static IEnumerable<Flag> Member() =>
    [
        new("name", FlagKind.Text, "default", "this member's name"),
        new("data-dir", FlagKind.Text, "", "where it keeps its data; default <name>.etcd"),
        new("wal-dir", FlagKind.Text, "", "where an etcd kept its log whose data directory is taken over, if it had a place of its own"),
        new("listen-client-urls", FlagKind.Urls, DefaultClientUrls, "where it listens for clients, gRPC and HTTP on one port"),
        new("listen-client-http-urls", FlagKind.Urls, "", "where it serves HTTP apart; the other addresses then serve gRPC alone"),
        new("listen-peer-urls", FlagKind.Urls, DefaultPeerUrls, "where it listens for the other members"),
        new("heartbeat-interval", FlagKind.Number, "100", "milliseconds between a leader's heartbeats"),
        new("election-timeout", FlagKind.Number, "1000", "milliseconds without a heartbeat until another member campaigns"),
        new("quota-backend-bytes", FlagKind.Number, "0", "how large the store may grow; 0 for 2 GiB, negative for no limit"),
        new("max-txn-ops", FlagKind.Number, "128", "most comparisons or operations of a transaction"),
        new("max-request-bytes", FlagKind.Number, "1572864", "the largest request"),
        new("grpc-keepalive-interval", FlagKind.Duration, "2h", "how long a client may be silent until it is pinged; 0 for ever"),
        new("grpc-keepalive-timeout", FlagKind.Duration, "20s", "how long it then has to answer"),
        new("config-file", FlagKind.Text, "", "a YAML or JSON file with these settings; flags and environment are then not asked"),
    ];

    private static IEnumerable<Flag> Clustering() =>
    [
        new("initial-advertise-peer-urls", FlagKind.Urls, DefaultPeerUrls, "where the other members reach this one"),
        new("advertise-client-urls", FlagKind.Urls, DefaultClientUrls, "where clients reach this member"),
        new("initial-cluster", FlagKind.Text, "", "all founding members: name=url,name=url"),
        new("initial-cluster-token", FlagKind.Text, "etcd-cluster", "tells clusters apart that are founded with the same addresses"),
        new("initial-cluster-state", FlagKind.Choice, "new", "new founds a cluster, existing joins one", "new", "existing"),
        new("strict-reconfig-check", FlagKind.Switch, "true", "refuse changes of members that would cost the majority"),
        new("auto-compaction-mode", FlagKind.Text, "periodic", "periodic or revision"),
        new("auto-compaction-retention", FlagKind.Text, "0", "how much history is kept: hours or a duration, or revisions; 0 keeps all"),
        new("force-new-cluster", FlagKind.Switch, "false", "make this member's data a cluster of its own"),
    ];

    private static IEnumerable<Flag> Security() =>
    [
        new("cert-file", FlagKind.Text, "", "the server's certificate for clients"),
        new("key-file", FlagKind.Text, "", "its private key"),
        new("client-cert-auth", FlagKind.Switch, "false", "whether clients must show a certificate"),
        new("trusted-ca-file", FlagKind.Text, "", "who must have signed it"),
        new("peer-cert-file", FlagKind.Text, "", "this member's certificate for other members"),
        new("peer-key-file", FlagKind.Text, "", "its private key"),
        new("peer-client-cert-auth", FlagKind.Switch, "false", "whether other members must show a certificate"),
        new("peer-trusted-ca-file", FlagKind.Text, "", "who must have signed it"),
        new("auto-tls", FlagKind.Switch, "false", "make a certificate for clients"),
        new("peer-auto-tls", FlagKind.Switch, "false", "make a certificate for other members, and accept any of theirs"),
        new("self-signed-cert-validity", FlagKind.Number, "1", "years for which such certificates are made"),
        new("peer-client-cert-file", FlagKind.Text, "", "another certificate for the connections that this member opens"),
        new("peer-client-key-file", FlagKind.Text, "", "its private key"),
        new("client-crl-file", FlagKind.Text, "", "a list of revoked certificates of clients"),
        new("peer-crl-file", FlagKind.Text, "", "the same for members"),
        new("client-cert-allowed-hostname", FlagKind.Text, "", "hosts, one of which a client's certificate must name"),
        new("peer-cert-allowed-hostname", FlagKind.Text, "", "the same for members"),
        new("peer-cert-allowed-cn", FlagKind.Text, "", "common names, one of which a member's certificate must have"),
        new("experimental-peer-skip-client-san-verification", FlagKind.Switch, "false", "let members connect from any address"),
        new("peer-skip-client-san-verification", FlagKind.Switch, "false", "the same"),
        new("tls-min-version", FlagKind.Text, "TLS1.2", "TLS1.2 or TLS1.3"),
        new("tls-max-version", FlagKind.Text, "", "TLS1.2 or TLS1.3"),
        new("cipher-suites", FlagKind.Text, "", "those allowed with TLS 1.2, separated by commas"),
        new("cors", FlagKind.Text, "*", "origins whose pages may read the JSON gateway"),
        new("host-whitelist", FlagKind.Text, "*", "host names by which HTTP without TLS may reach the server"),
        new("auth-token", FlagKind.Text, "simple", "simple, or jwt with its options"),
        new("auth-token-ttl", FlagKind.Number, "300", "seconds that a simple token lives unused"),
        new("bcrypt-cost", FlagKind.Number, "10", "the work for hashing a password, 4 to 31"),
    ];

    private static IEnumerable<Flag> Watching() =>
    [
        new("listen-metrics-urls", FlagKind.Urls, "", "more addresses for /metrics and /health"),
        new("metrics", FlagKind.Choice, "basic", "basic, or extensive with the duration of calls", "basic", "extensive"),
        new("log-level", FlagKind.Text, "info", "debug, info, warn, error, panic or fatal"),
        new("log-outputs", FlagKind.Text, "default", "stderr, stdout or files, separated by commas"),
        new("experimental-warning-apply-duration", FlagKind.Duration, "100ms", "from when on a request counts as slow and is logged"),
        new("warning-apply-duration", FlagKind.Duration, "100ms", "the same"),
        new("enable-grpc-gateway", FlagKind.Switch, "true", "serve the API as JSON too"),
        new("experimental-watch-progress-notify-interval", FlagKind.Duration, "0s", "how often idle watches are told how far they are"),
        new("watch-progress-notify-interval", FlagKind.Duration, "0s", "the same"),
    ];

    private static IEnumerable<Flag> Own() =>
    [
        new("enable-console", FlagKind.Switch, "false", "show the cluster in browsers, at /console on the clients' port"),
    ];

    // Settings of parts that RaftKv has not got, or that it settles by itself.
    public static IEnumerable<Flag> WithoutEffect() =>
    [
        .. Of(FlagKind.Switch, "initial-election-tick-advance", "socket-reuse-port", "socket-reuse-address", "pre-vote", "enable-v2",
            "enable-pprof", "enable-log-rotation", "experimental-initial-corrupt-check", "experimental-compact-hash-check-enabled",
            "experimental-enable-lease-checkpoint", "experimental-enable-lease-checkpoint-persist", "experimental-memory-mlock",
            "experimental-txn-mode-write-with-shared-buffer", "experimental-stop-grpc-service-on-defrag",
            "unsafe-no-fsync", "experimental-enable-distributed-tracing", "memory-mlock"),
        .. Of(FlagKind.Number, "snapshot-count", "max-snapshots", "max-wals", "backend-batch-limit", "max-concurrent-streams",
            "proxy-failure-wait", "proxy-refresh-interval", "proxy-dial-timeout", "proxy-write-timeout", "proxy-read-timeout",
            "wal-file-size", "experimental-compaction-batch-limit", "experimental-snapshot-catchup-entries",
            "experimental-bootstrap-defrag-threshold-megabytes", "compaction-batch-limit", "snapshot-catchup-entries", "max-learners",
            "bootstrap-defrag-threshold-megabytes", "experimental-distributed-tracing-sampling-rate"),
        .. Of(FlagKind.Duration, "backend-batch-interval", "grpc-keepalive-min-time",
            "raft-read-timeout", "raft-write-timeout", "experimental-corrupt-check-time", "experimental-compact-hash-check-time",
            "experimental-compaction-sleep-interval", "experimental-downgrade-check-time",
            "corrupt-check-time", "compact-hash-check-time", "compaction-sleep-interval",
            "warning-unary-request-duration", "experimental-warning-unary-request-duration", "downgrade-check-time"),
        .. Of(FlagKind.Text, "backend-bbolt-freelist-type", "v2-deprecation", "logger", "log-format", "feature-gates",
            "log-rotation-config-json", "client-cert-file", "client-key-file", "discovery-fallback", "discovery-proxy",
            "experimental-enable-v2v3", "experimental-distributed-tracing-address", "experimental-distributed-tracing-service-name",
            "experimental-distributed-tracing-instance-id"),
    ];

    /// <summary>Flags that are refused when they are set: to pass over them would be less than what was asked for.</summary>
    public static IEnumerable<Flag> NotOffered() =>
        [.. Of(FlagKind.Text, "discovery", "discovery-srv", "discovery-srv-name"), new("proxy", FlagKind.Text, "off")];

    private static IEnumerable<Flag> Of(FlagKind kind, params string[] names) => names.Select(name => new Flag(name, kind, ""));
}
