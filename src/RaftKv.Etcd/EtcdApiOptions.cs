namespace RaftKv.Etcd;

/// <summary>The identity and the limits of the etcd API.</summary>
public sealed class EtcdApiOptions
{
    /// <summary>The version of the etcd API that is implemented, and reported to clients by default.</summary>
    public const string EtcdVersion = "3.5.30";

    /// <summary>The etcd version to report to clients. With 3.7 or later, keys-only ranges and <c>auth status</c> behave as in etcd 3.7.</summary>
    /// <value>Default <see cref="EtcdVersion"/>; three numbers, such as <c>3.7.1</c> for clients that refuse older servers.</value>
    public string Version
    {
        get;
        set => field = System.Version.TryParse(value, out Version? parsed) && parsed is { Major: 3, Minor: >= 4, Build: >= 0, Revision: < 0 }
            ? (ReportedVersion = parsed).ToString()
            : throw new ArgumentException($"{value} is not a supported etcd version; use 3.4.0 or later, such as 3.7.1");
    } = EtcdVersion;

    /// <summary>
    /// Whether the application starts immediately, while API calls wait until the member has caught up with a leader. Probes and metrics are served
    /// in the meantime. <c>WaitUntilEtcdApiServesAsync</c> waits for the end of that phase.
    /// </summary>
    /// <value>Default false: startup waits up to 2 s for a leader, and calls do not wait.</value>
    public bool WaitsForCluster { get; set; }

    /// <summary>
    /// The maximum number of client connections on the API's own ports. Beyond it, an idle connection or the new one is closed.
    /// </summary>
    /// <value>By default there is no limit. Each port always accepts 16 connections.</value>
    public int ConnectionsMax { get; set; } = int.MaxValue;

    /// <summary>The maximum number of learners that clients can add.</summary>
    /// <value>Default 1.</value>
    public int LearnersMax { get; set; } = 1;

    /// <summary>The cluster ID that every response carries.</summary>
    /// <value>Default 1; the same on all members.</value>
    public ulong ClusterId { get; set; } = 1;

    /// <summary>This member's name, as clients see it.</summary>
    /// <value>Default <c>default</c>.</value>
    public string Name { get; set; } = "default";

    /// <summary>The URLs at which clients reach this member, as shown in the member list.</summary>
    /// <value>Default empty.</value>
    public IList<string> ClientUrls { get; } = [];

    /// <summary>The initial members. A member that is not listed here appears under its <see cref="Raft.NodeId"/>, without addresses.</summary>
    /// <value>Default empty. Use the same list on all members. It is ignored after the cluster has recorded its members.</value>
    public IList<EtcdMember> Members { get; } = [];

    /// <summary>Whether to reject the removal of a member if too few reachable voters would remain for a quorum.</summary>
    /// <value>Default true.</value>
    public bool ChecksReconfiguration { get; set; } = true;

    /// <summary>Whether a client without a token is authenticated as the user in its certificate's common name.</summary>
    /// <value>Default true.</value>
    public bool TakesUsersFromCertificates { get; set; } = true;

    /// <summary>
    /// Whether unauthenticated clients may read and write keys under a <see cref="ConfidentialPrefix"/>, such as sessions and data protection keys.
    /// </summary>
    /// <value>
    /// Default false: until <c>auth enable</c>, a client needs a certificate or <see cref="AccessPolicy"/> to access those keys. The same
    /// applies to snapshots, adding or moving members, and changing users, because these would expose the keys. If the application has no
    /// confidential keys, nothing is restricted.
    /// </value>
    public bool ServesConfidentialKeys { get; set; }

    /// <summary>
    /// The name of the application's authorization policy whose users have full access until <c>auth enable</c>, also to confidential keys. It is
    /// evaluated with its own authentication schemes.
    /// </summary>
    /// <value>Default null: beyond loopback, a user who is signed in to the application is anonymous. An unknown name fails the start.</value>
    public string? AccessPolicy { get; set; }

    /// <summary>Whether every client that reaches the API may read and change the store until <c>auth enable</c>.</summary>
    /// <value>
    /// Default false: an address other than loopback or a Unix socket serves only probes and metrics, unless the client has a certificate or
    /// satisfies <see cref="AccessPolicy"/>. Set it only if something else, such as a service mesh, keeps other clients away.
    /// </value>
    public bool AllowsAnonymousClients { get; set; }

    /// <summary>The origins whose web pages may call the JSON gateway and read the probes, such as <c>https://admin.example.com</c>.</summary>
    /// <value>Default empty, which refuses the pages of all other sites. The entry <c>*</c> allows all origins.</value>
    public IList<string> AllowedOrigins { get; } = [];

    /// <summary>The bcrypt cost for hashing passwords. Each increment doubles the work.</summary>
    /// <value>Default 10; 4 to 31.</value>
    public int PasswordCost { get; set; } = 10;

    /// <summary>How long a user's token stays valid after its last use.</summary>
    /// <value>Default 5 minutes.</value>
    public TimeSpan TokenTime { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>Enables JSON Web Tokens as the users' tokens.</summary>
    /// <value>Default null, for simple tokens. These are signed with a secret of the cluster, so any member can verify them.</value>
    public JwtOptions? Jwt { get; set; }

    /// <summary>The maximum size of a client's request.</summary>
    /// <value>Bytes; default 1.5 MiB. The store has a limit of its own: <see cref="StoreOptionsBase.RequestBytesMax"/>.</value>
    public int RequestBytesMax { get; set; } = 3 * 512 * 1024;

    /// <summary>The minimum time to live of a lease. A shorter one is raised to this value.</summary>
    /// <value>Default 2 s, which is 1.5 election timeouts, rounded up; at least 1 s.</value>
    public TimeSpan LeaseTimeMin { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>The quota that the metrics report. Set it to the store's <see cref="StoreOptionsBase.StoreBytesMax"/>.</summary>
    /// <value>Bytes; default 2 GiB.</value>
    public long QuotaBytes { get; set; } = 2L * 1024 * 1024 * 1024;

    /// <summary>Whether a request that would exceed <see cref="QuotaBytes"/> is rejected and raises the alarm.</summary>
    /// <value>Default false: only the store's own quota applies, and requests are rejected once it is exceeded.</value>
    public bool EnforcesQuota { get; set; }

    /// <summary>Whether the metrics include a histogram of call durations for each method.</summary>
    /// <value>Default false.</value>
    public bool MeasuresCallDurations { get; set; }

    /// <summary>The duration above which a request is logged as slow.</summary>
    /// <value>Default 100 ms; 0 to disable.</value>
    public TimeSpan SlowRequestTime { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The duration above which any unary call is logged, with its client's address.</summary>
    /// <value>Default 0, which disables it.</value>
    public TimeSpan SlowCallTime { get; set; }

    /// <summary>How often an idle watch receives a progress notification, if it requested them.</summary>
    /// <value>Default 10 minutes; at least 100 ms.</value>
    public TimeSpan WatchProgressInterval { get; set; } = TimeSpan.FromMinutes(10);

    /// <summary>How long a member may be without a leader before it closes the streams that require one.</summary>
    /// <value>Default 3 s, which is three election timeouts.</value>
    public TimeSpan LeaderLossPatience { get; set; } = TimeSpan.FromSeconds(3);

    /// <summary>Whether the API is also served as JSON, under <c>/v3/</c>.</summary>
    /// <value>Default true.</value>
    public bool ServesJson { get; set; } = true;

    /// <summary>The folder for a snapshot's temporary file, which is needed if the snapshot exceeds a quarter of the machine's memory.</summary>
    /// <value>By default, the system's temporary folder. If that folder is in memory, use one on the store's disk.</value>
    public string TemporaryFolder { get; set; } = Path.GetTempPath();

    internal Version ReportedVersion { get; private set; } = new(EtcdVersion);

    /// <summary>The storage version, which etcd reports since 3.6. It is empty for earlier versions.</summary>
    internal string StorageVersion => ReportedVersion.Minor >= 6 ? $"{ReportedVersion.ToString(2)}.0" : "";
}
