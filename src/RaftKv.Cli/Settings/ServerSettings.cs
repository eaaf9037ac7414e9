using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Etcd;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Cli.Settings;

/// <summary>Translates the flags into options for the store and the API.</summary>
internal sealed class ServerSettings
{
    private const long QuotaBytesMax = long.MaxValue / 2;

    private static readonly Dictionary<string, (int Min, int Max)> ValidRangesByFlag = new()
    {
        ["max-txn-ops"] = (1, StoreOptionLimits.TransactionOperationsMax),
        ["max-request-bytes"] = (StoreOptionLimits.RequestBytesMin, StoreOptionLimits.RequestBytesMax),
    };

    private static readonly string[] DirectoryFlags = ["data-dir", "wal-dir"];

    private readonly FlagValues _flags;
    private readonly AutoCompactionSettings _autoCompaction;
    private readonly BackupOptions? _backupOptions;
    private readonly RestoreOptions? _restoreOptions;
    private readonly (string? Current, string? Previous) _backupEncryptionKeys;

    /// <exception cref="SettingsException">The flags contradict each other, or request an unsupported feature.</exception>
    public ServerSettings(FlagValues flags)
    {
        _flags = flags;
        Validate();
        ReportedEtcdVersion = ReadReportedEtcdVersion(flags);
        _autoCompaction = AutoCompactionSettings.FromFlags(flags);
        _backupOptions = BackupFlagReader.Read<BackupOptions>(flags, "backup-folder");
        (_restoreOptions, _backupEncryptionKeys) =
            (BackupFlagReader.Read<RestoreOptions>(flags, "restore-folder"), BackupKeyFileOptions.ReadKeys(flags));
        DataDirectory = ReadDataDirectory(flags);
        if (LocalPathValidator.FindBackupInsideDataError(
            "--backup-folder", _backupOptions is { IsOff: false } ? BucketUrlResolver.PathOrNull(_backupOptions.Folder) : null, DataDirectory)
            is { } backupFolderError)
            throw new SettingsException(backupFolderError);
        ClientListenAddresses = ClientListenAddress.ListFromFlags(flags);
        ListedHosts = flags.GetAllowList("host-whitelist");
        Tls = new TlsSettings(flags, DataDirectory);
        Tracing = TracingSettings.FromFlags(flags);
        PeerUrlResolver = new PeerUrlResolver(flags);
    }

    /// <summary>The cluster to bootstrap or join. Use it only at a member's first start, because these flags may be stale later.</summary>
    /// <exception cref="SettingsException">The flags do not describe a valid cluster.</exception>
    public InitialClusterFlags InitialCluster => field ??= InitialClusterFlags.Read(_flags);

    public string MemberName => _flags.GetText("name");

    public string DataDirectory { get; }

    /// <summary>The etcd version that is reported to clients.</summary>
    public string ReportedEtcdVersion { get; }

    /// <summary>The tracing settings, or null if tracing is disabled.</summary>
    public TracingSettings? Tracing { get; }

    /// <summary>The maximum number of concurrent calls on one connection.</summary>
    public int ConcurrentStreamsMax =>
        _flags.GetNumber("max-concurrent-streams") is > 0 and < int.MaxValue and var limit ? (int)limit : int.MaxValue;

    /// <summary>Whether other processes may listen at the ports for clients too.</summary>
    public bool UsesSocketReusePort => _flags.GetBool("socket-reuse-port");

    public IReadOnlyList<ClientListenAddress> ClientListenAddresses { get; }

    public TlsSettings Tls { get; }

    /// <summary>The names by which HTTP without TLS may reach the server. If there is none, or one is <c>*</c>, any name may.</summary>
    public string[] ListedHosts { get; }

    /// <summary>The idle time before a client is pinged, and the timeout for its response. Null if pings are disabled.</summary>
    public (TimeSpan Interval, TimeSpan Timeout)? KeepAlive =>
        _flags.GetDuration("grpc-keepalive-interval") is { Ticks: > 0 } interval
            && _flags.GetDuration("grpc-keepalive-timeout") is { Ticks: > 0 } timeout
            ? (interval, timeout)
            : null;

    public PeerUrlResolver PeerUrlResolver { get; }

    public TimeSpan ElectionTimeout => TimeSpan.FromMilliseconds(_flags.GetNumber("election-timeout"));

    /// <summary>The request timeout, or null to derive it from the election timeout.</summary>
    public TimeSpan? RequestTimeout { get; init; }

    public int RequestBytesMax => ClampToLimit("max-request-bytes");

    /// <summary>
    /// The flags that exceed the store's limits, each with the value used instead. They are not errors, because they are often set high as a
    /// precaution.
    /// </summary>
    public IEnumerable<(string Flag, int Used)> ClampedFlags =>
        ValidRangesByFlag.Where(limit => _flags.GetNumber(limit.Key) > limit.Value.Max).Select(limit => (limit.Key, limit.Value.Max));

    /// <summary>The settings that have no effect, each with the reason.</summary>
    public IEnumerable<(string Name, string Reason)> IgnoredSettings =>
    [
        .. FlagTable.IgnoredFlags.Where(flag => _flags.GetText(flag.Name).Length > 0).Select(flag => ($"--{flag.Name}", flag.Help)),
        .. _flags.IgnoredSettings,
        .. Tls.RestrictionsIgnoredWithoutTls,
        .. ValuesEtcdAlsoIgnores(),
    ];

    /// <summary>Where the store is, within the data directory.</summary>
    public string StoreDirectory => Directories.DataDirectoryLayout.StorePath(DataDirectory);

    /// <summary>The value of <c>--wal-dir</c>, or null. It locates both this server's log and the log of an etcd that is taken over.</summary>
    public string? WalDirectory => _flags.GetTextOrNull("wal-dir");

    /// <summary>The shortest time for which a lease is granted.</summary>
    public TimeSpan LeaseTtlMin => TimeSpan.FromSeconds(Math.Ceiling(1.5 * ElectionTimeout.TotalSeconds));

    /// <summary>Whether to turn this member's data into a one-member cluster.</summary>
    public bool ForcesNewCluster => _flags.GetBool("force-new-cluster");

    /// <summary>Whether the member was added to a cluster that exists.</summary>
    public bool JoinsExistingCluster => _flags.GetText("initial-cluster-state") == "existing";

    /// <summary>Whether a new format becomes active as soon as all members support it.</summary>
    public bool AutoActivatesFormats => _flags.GetBool("activate-formats");

    /// <summary>The store size at which puts are rejected. A negative value means no quota.</summary>
    public long QuotaBytes => _flags.GetNumber("quota-backend-bytes") is not 0 and var bytes ? bytes : new EtcdApiOptions().QuotaBytes;

    /// <summary>Creates the store's options.</summary>
    public KeyValueStoreOptions CreateStoreOptions(MemberIdentity identity, ICertificateSource? certificates, ILoggerFactory loggerFactory) =>
        OptionsFlagBinder<KeyValueStoreOptions>.Apply(CreateOptionsFromEtcdFlags(identity, certificates, loggerFactory), _flags);

    // The options that are converted from flags of etcd, or are fixed for a server.
    private KeyValueStoreOptions CreateOptionsFromEtcdFlags(
        MemberIdentity identity, ICertificateSource? certificates, ILoggerFactory loggerFactory) => new()
    {
        DataDirectory = StoreDirectory,
        LogDirectory = Directories.WalDirectoryLocator.ResolveForStartingServer(DataDirectory, WalDirectory),
        DescribeRollbackCopies = () => Directories.RollbackCopyFinder.DescribeCopies(DataDirectory, WalDirectory),
        ClusterId = identity.StoreName,
        NodeId = new NodeId(identity.NodeId),
        Listen = PeerUrlResolver.ListenAddresses[0],
        AlsoListen = [.. PeerUrlResolver.ListenAddresses.Skip(1)],
        AlternativeAddresses = PeerUrlResolver.AddressesOfSameMember,
        Members = identity.GetInitialAddresses(),
        JoinsExisting = identity.Joined,
        Certificates = certificates,
        // As in etcd, the default is loopback, and a URL in --listen-peer-urls states how that address is protected.
        AllowsUnauthenticatedMembers = true,
        TickInterval = ElectionTimeout / new Node.RaftNodeOptions().ElectionTicks,
        RequestTimeout = RequestTimeout ?? TimeSpan.FromSeconds(5) + (2 * ElectionTimeout),
        RequestBytesMax = RequestBytesMax,
        TransactionOperationsMax = ClampToLimit("max-txn-ops"),
        MemoryBytesMax = Math.Max(
            new KeyValueStoreOptions().MemoryBytesMax,
            2 * MinimumMemoryCalculator.RequiredBytes(RequestBytesMax, Math.Max(identity.Founders.Count, _flags.GetList("initial-cluster").Length))),
        LoggerFactory = loggerFactory,
        // As in etcd, only the flags limit the history.
        HistoryBytesMax = 0,
        HistoryRevisionsMax = _autoCompaction.RetainedRevisions,
        HistoryTimeMax = _autoCompaction.RetentionTime,
        CompactionInterval = _autoCompaction.Interval,
        // Puts are rejected at the quota. The store's reserve for deletions and compaction is added on top.
        StoreBytesMax = QuotaBytes is < 0 or > QuotaBytesMax ? 0 : Math.Max(StoreOptionLimits.StoreBytesMin, QuotaBytes + (QuotaBytes / 7)),
        AlarmsStay = true,
        // A new cluster has nothing to roll back to, and cannot serve the etcd API in the first format.
        ActivatesFormats = AutoActivatesFormats || !(identity.Joined || Directories.DataDirectoryLayout.IsStoreDirectory(StoreDirectory)),
        Backup = _backupOptions,
        Restore = _restoreOptions,
        BackupEncryptionKey = _backupEncryptionKeys.Current,
        PreviousBackupEncryptionKey = _backupEncryptionKeys.Previous,
        // Operators must use the etcd API, which enforces authentication and permissions.
        ServesOperators = false,
    };

    /// <summary>Whether the web console is enabled.</summary>
    public bool IsWebConsoleEnabled => _flags.GetBool("enable-console");

    /// <summary>
    /// Returns the initial members for the etcd API. The list is empty for a member that joined, which reads the members from the store.
    /// </summary>
    public IReadOnlyList<EtcdMember> InitialMembers(MemberIdentity identity)
    {
        if (identity.Joined || identity.FounderUrls is not null)
            return identity.GetInitialMembers();
        try
        {
            // The identity file has no URLs. Use the flags instead, if they still describe the same initial members.
            return InitialCluster.Members.Select(member => member.NodeId.Value).ToHashSet().SetEquals(identity.Founders.Keys)
                ? InitialCluster.Members
                : identity.GetInitialMembers();
        }
        catch (SettingsException)
        {
            return identity.GetInitialMembers();
        }
    }

    /// <summary>Configures the etcd API.</summary>
    /// <param name="api">The options.</param>
    /// <param name="initialMembers">The result of <see cref="InitialMembers"/>.</param>
    public void ConfigureApi(EtcdApiOptions api, IReadOnlyList<EtcdMember> initialMembers)
    {
        api.ClusterId = EtcdIds.Cluster(initialMembers.Select(member => member.Id));
        api.Version = ReportedEtcdVersion;
        api.WaitsForCluster = true;
        api.RequestBytesMax = RequestBytesMax;
        api.ServesJson = _flags.GetBool("enable-grpc-gateway");
        if (_flags.GetDuration("watch-progress-notify-interval") is { Ticks: > 0 } progressInterval)
            api.WatchProgressInterval = TimeSpan.FromMilliseconds(Math.Clamp(progressInterval.TotalMilliseconds, 100, int.MaxValue));
        api.LeaseTimeMin = LeaseTtlMin;
        (api.QuotaBytes, api.EnforcesQuota) = (QuotaBytes, QuotaBytes > 0);
        api.MeasuresCallDurations = _flags.GetText("metrics") == "extensive";
        api.LeaderLossPatience = 3 * ElectionTimeout;
        api.SlowRequestTime = _flags.GetDuration("warning-apply-duration");
        api.SlowCallTime = _flags.GetDuration("warning-unary-request-duration");
        api.Name = MemberName;
        api.TemporaryFolder = DataDirectory;
        foreach (string url in AdvertisedUrlResolver.ForClients(_flags))
            api.ClientUrls.Add(url);
        foreach (EtcdMember member in initialMembers)
            api.Members.Add(member);
        api.LearnersMax = (int)Math.Clamp(_flags.GetNumber("max-learners"), 0, int.MaxValue);
        api.ChecksReconfiguration = _flags.GetBool("strict-reconfig-check");
        api.PasswordCost = _flags.GetNumber("bcrypt-cost") is >= 4 and <= 31 and var cost ? (int)cost : api.PasswordCost;
        api.TokenTime = _flags.GetNumber("auth-token-ttl") is > 0 and var seconds ? TimeSpan.FromSeconds(seconds) : api.TokenTime;
        api.TakesUsersFromCertificates = _flags.GetBool("client-cert-auth");
        // As in etcd, the server listens on loopback unless a flag names another address.
        api.AllowsAnonymousClients = true;
        ConfigureOrigins(api);
        api.Jwt = AuthTokenFlagParser.Parse(_flags.GetText("auth-token"));
    }

    /// <summary>Lists the origins whose pages may call the server.</summary>
    public void ConfigureOrigins(EtcdApiOptions api)
    {
        foreach (string origin in _flags.GetList("cors"))
            api.AllowedOrigins.Add(origin);
    }

    private static string ReadReportedEtcdVersion(FlagValues flags)
    {
        try
        {
            return new EtcdApiOptions { Version = flags.GetText("stated-version") }.Version;
        }
        catch (ArgumentException e)
        {
            throw new SettingsException($"--stated-version: {e.Message}");
        }
    }

    // Release 0.1.0 took YAML's null literally, as a name. A member whose data is under that name keeps using that directory.
    private static string ReadDataDirectory(FlagValues flags)
    {
        string intendedPath = flags.GetTextOrNull("data-dir") ?? $"{flags.GetText("name")}.etcd";
        string legacyPath = flags.GetTextOrNull("data-dir") ?? flags.YamlNullLiteralsByFlag.GetValueOrDefault("data-dir")
            ?? $"{flags.YamlNullLiteralsByFlag.GetValueOrDefault("name") ?? flags.GetText("name")}.etcd";
        return legacyPath != intendedPath && !Directory.Exists(intendedPath) && Directories.DataDirectoryLayout.ContainsMemberData(legacyPath)
            ? legacyPath
            : intendedPath;
    }

    // Values that etcd also accepts but ignores.
    private IEnumerable<(string, string)> ValuesEtcdAlsoIgnores()
    {
        if (_flags.GetNumber("bcrypt-cost") is < 4 or > 31)
            yield return ("--bcrypt-cost", "it must be 4 to 31");
        if (_flags.GetText("auto-compaction-mode") == "revision"
            && GoFlagParser.ParseDuration(_flags.GetText("auto-compaction-retention")) > TimeSpan.Zero)
            yield return ("--auto-compaction-retention", "the mode revision takes a number of revisions, so all history is kept");
    }

    private int ClampToLimit(string flag) => (int)Math.Min(_flags.GetNumber(flag), ValidRangesByFlag[flag].Max);

    private void Validate()
    {
        foreach ((string flag, (int min, int _)) in ValidRangesByFlag)
        {
            if (_flags.GetNumber(flag) < min)
                throw new SettingsException($"--{flag} must be at least {min} (set to {_flags.GetNumber(flag)})");
        }
        if ((BackupFlagReader.FindLocationError(_flags)
            ?? DirectoryFlags.Select(flag => LocalPathValidator.FindErrorUnlessExists($"--{flag}", _flags.GetTextOrNull(flag)))
                .FirstOrDefault(found => found is not null))
            is { } error)
        {
            throw new SettingsException(error);
        }
        if (_flags.GetText("proxy") is not ("off" or ""))
            throw new SettingsException("--proxy is not supported by this server");
        if (_flags.ConfigFilePath is null && _flags.IsSet("listen-client-urls") && !_flags.IsSet("advertise-client-urls"))
            throw new SettingsException("--advertise-client-urls is required when --listen-client-urls is set explicitly");
        long heartbeatMilliseconds = _flags.GetNumber("heartbeat-interval");
        long electionTimeoutMilliseconds = _flags.GetNumber("election-timeout");
        if (heartbeatMilliseconds <= 0)
            throw new SettingsException($"--heartbeat-interval must be >0 (set to {heartbeatMilliseconds}ms)");
        if (electionTimeoutMilliseconds <= 0)
            throw new SettingsException($"--election-timeout must be >0 (set to {electionTimeoutMilliseconds}ms)");
        if (5 * heartbeatMilliseconds > electionTimeoutMilliseconds)
            throw new SettingsException(
                $"--election-timeout[{electionTimeoutMilliseconds}ms] should be at least as 5 times as "
                    + $"--heartbeat-interval[{heartbeatMilliseconds}ms]");
        if (electionTimeoutMilliseconds > 50_000)
            throw new SettingsException($"--election-timeout[{electionTimeoutMilliseconds}ms] is too long, and should be set less than 50000ms");
        AuthTokenFlagParser.Parse(_flags.GetText("auth-token"));
    }
}
