using System.ComponentModel;
using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Encryption;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv;

/// <summary>The settings of a store. If only <see cref="MemberOptionsBase.DataDirectory"/> is set, the store is a cluster with one member.</summary>
/// <remarks>
/// You can bind the options from configuration: <c>configuration.GetSection("Store").Get&lt;KeyValueStoreOptions&gt;()</c>. Write addresses as
/// <c>127.0.0.1:7001</c> or <c>db1.example:7001</c>, and <see cref="Members"/> as a section whose keys are member IDs. Invalid values are reported
/// when the store is opened.
/// </remarks>
public sealed class KeyValueStoreOptions : StoreOptionsBase
{
    private static readonly RaftNodeOptions NodeDefaults = new();

    private IReadOnlyDictionary<NodeId, EndPoint> _members = NodeDefaults.Members;

    /// <inheritdoc cref="RaftNodeOptions.ClusterId"/>
    public string ClusterId { get; set; } = NodeDefaults.ClusterId;

    /// <inheritdoc cref="RaftNodeOptions.NodeId"/>
    public NodeId NodeId { get; set; } = NodeDefaults.NodeId;

    /// <inheritdoc cref="RaftNodeOptions.Listen"/>
    public IPEndPoint? Listen { get; set; }

    /// <summary>The ID and address of every voter, including this member. Use the same list on all members.</summary>
    /// <value>Default empty, for a cluster with one member.</value>
    /// <remarks>
    /// These members bootstrap the cluster. On later starts, the list is compared with the recorded members; see
    /// <see cref="RaftNodeOptions.Members"/>.
    /// </remarks>
    public IReadOnlyDictionary<NodeId, EndPoint> Members
    {
        get => _members;
        // The configuration binder cannot parse NodeId keys and assigns null. Keep the value that MembersSection read.
        set => _members = value ?? _members;
    }

    /// <summary>
    /// The address of any member of an existing cluster. This member asks it to be added, and retries until it succeeds. Implies
    /// <see cref="MemberOptionsBase.JoinsExisting"/>.
    /// </summary>
    /// <value>Default null. It is ignored after the member has joined, so you can leave it set.</value>
    public EndPoint? JoinThrough { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.Address"/>
    public EndPoint? Address { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.AlsoListen"/>
    public IReadOnlyList<IPEndPoint> AlsoListen { get; set; } = NodeDefaults.AlsoListen;

    /// <summary>The factory for the store's loggers.</summary>
    /// <value>Default null, for no logging.</value>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>Binds <see cref="NodeId"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(NodeId))]
    public IConfigurationSection? NodeIdSection { get => null; set => NodeId = SectionParser.ReadNodeId(value, NodeId); }

    /// <summary>Binds <see cref="Listen"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Listen))]
    public IConfigurationSection? ListenSection { get => null; set => Listen = SectionParser.ReadListenAddress(value, Listen); }

    /// <summary>Binds <see cref="Members"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Members))]
    public IConfigurationSection? MembersSection { get => null; set => _members = SectionParser.ReadMembers(value, _members); }

    /// <summary>Binds <see cref="JoinThrough"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(JoinThrough))]
    public IConfigurationSection? JoinThroughSection { get => null; set => JoinThrough = SectionParser.ReadAddress(value, JoinThrough); }

    /// <summary>Binds <see cref="Address"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Address))]
    public IConfigurationSection? AddressSection { get => null; set => Address = SectionParser.ReadAddress(value, Address); }

    /// <summary>Reports an error if <see cref="AlsoListen"/> is set in configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(AlsoListen))]
    public IConfigurationSection? AlsoListenSection { get => null; set => SectionParser.RecordError(value); }

    /// <summary>Describes the copies of old data that the host keeps for a rollback. An erasure reports them, and does not delete them.</summary>
    internal Func<IEnumerable<string>>? DescribeRollbackCopies { get; init; }

    /// <summary>Whether the host runs this cluster like a restore drill. Its backups then do not replace those of the original cluster.</summary>
    internal bool MayBeRestoreDrill { get; init; }

    /// <inheritdoc cref="Node.Start.NewStoreChecks"/>
    internal Node.Start.NewStoreChecks NewStoreChecks { get; set; } = new();

    /// <summary>The name of the setting for the backup encryption key, if the configuration has it without a value.</summary>
    internal string? BlankBackupKeySetting { get; set; }

    /// <summary>Whether any option limits the history, or turns its limit off.</summary>
    internal bool HasHistoryOption => HistoryBytesMax is not null || HistoryRevisionsMax > 0 || HistoryTimeMax > TimeSpan.Zero;

    /// <summary>Returns a copy for a store to keep, because the caller may change these options after they were validated.</summary>
    internal KeyValueStoreOptions Copy() => (KeyValueStoreOptions)MemberwiseClone();

    internal BackupKeyRing CreateBackupKeyRing() => new(BackupEncryptionKey, PreviousBackupEncryptionKey);

    /// <summary>Returns the key for a backup on request, or null for a plain one.</summary>
    /// <remarks>A store without continuous backups opens with a key that fails here, because it may need that key only for a restore.</remarks>
    internal BackupKey? RequireKeyForNewBackup()
    {
        string? error = BlankBackupKeySetting is { } setting
            ? BackupKeyRing.DescribeBlankKey(setting)
            : BackupKeyRing.GetValidationError(nameof(BackupEncryptionKey), BackupEncryptionKey, encrypts: true);
        return error is null
            ? CreateBackupKeyRing().Current
            : throw new RaftKvException(error, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
    }

    /// <summary>Divides the memory budget among the components.</summary>
    internal StoreMemory DivideMemoryBudget()
    {
        long budgetBytes = Math.Max(
            MemoryBudgetBytesMin, MemoryBudgetBytes != 0 ? MemoryBudgetBytes : GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 2);
        long nodeBytesMin = MinimumMemoryCalculator.RequiredBytes(RequestBytesMax, Members.Count - 1);
        long nodeBytes = ShrinkIfDefault(MemoryBytesMax, NodeDefaults.MemoryBytesMax, Math.Max(budgetBytes / 8 * 3, nodeBytesMin));
        long cacheBytes = ShrinkIfDefault(CacheBytes, CacheBytesDefault, budgetBytes / 4);
        long watchCacheBytes = ShrinkIfDefault(WatchCacheBytes, WatchCacheBytesDefault, budgetBytes / 32);
        // The node never uses its whole share at once, so calls may overcommit: they get at least a third of the budget.
        long requestAndResponseBytes = Math.Max(
            budgetBytes / 3,
            budgetBytes - Math.Min(nodeBytes, budgetBytes) - Math.Min(cacheBytes, budgetBytes) - (2 * Math.Min(watchCacheBytes, budgetBytes)));
        return new StoreMemory
        {
            BudgetBytes = budgetBytes,
            NodeBytes = nodeBytes,
            CacheBytes = cacheBytes,
            WatchCacheBytes = watchCacheBytes,
            RequestBytes = Math.Max(requestAndResponseBytes / 5 * 2, 2L * RequestBytesMax),
            AnswerBytes = Math.Max(requestAndResponseBytes / 5 * 3, 4L * RequestBytesMax),
        };

        static long ShrinkIfDefault(long configuredBytes, long defaultBytes, long budgetShareBytes) =>
            configuredBytes == defaultBytes ? Math.Min(configuredBytes, budgetShareBytes) : configuredBytes;
    }

    /// <summary>
    /// The clock for ticks and deadlines. A standalone member uses the system clock, because it could not even activate its format with a stopped
    /// fake clock. Such a member has no elections that a test would need to control.
    /// </summary>
    internal TimeProvider NodeTimeProvider => Listen is null && ListenSocket is null && OpenTransport is null && Peers is null && PeerSource is null
        && Connections is null
        ? TimeProvider.System
        : TimeProvider;

    /// <summary>Creates the node's options from these options.</summary>
    internal RaftNodeOptions ToNodeOptions(int formatMax = MachineFormat.Newest) => OptionsPropertyTable<KeyValueStoreOptions>.CopyMatchingOptionsTo(
        this, new RaftNodeOptions
    {
        PayloadBytesMax = RequestBytesMax,
        MemoryBytesMax = DivideMemoryBudget().NodeBytes,
        FormatMin = MachineFormat.First,
        FormatMax = formatMax,
        TimeProvider = NodeTimeProvider,
        NewStoreChecks = NewStoreChecks with { ReasonToExpectMembers = NewStoreChecks.ReasonToExpectMembers ?? SectionParser.BlankListReason },
    }, nameof(MemoryBytesMax), nameof(TimeProvider));

    /// <summary>Validates the options without opening the store.</summary>
    /// <returns>One message for each error, with the names of the options. The list is empty if the options are valid.</returns>
    public IReadOnlyList<string> FindMistakes() => [.. Validate(), .. ToNodeOptions().FindMistakes()];

    /// <summary>Returns one message for each invalid option of the key-value layer. The node validates its own options.</summary>
    internal IEnumerable<string> Validate() => SectionParser.Errors.Concat(Backup?.ValidationErrors() ?? []).Concat(Restore?.Validate() ?? [])
        .Concat(OptionsPropertyTable<KeyValueStoreOptions>.FindErrors(this).Except(OptionsPropertyTable<MemberOptionsBase>.FindErrors(this)))
        .Append(LocalPathValidator.FindBackupInsideDataError(
            "Backup:Folder", BucketUrlResolver.PathOrNull(EnabledBackup?.Folder), DataDirectory ?? (Storage as OsDirectory)?.Path))
        .Append(BackupKeyRing.GetValidationError(nameof(BackupEncryptionKey), BackupEncryptionKey, encrypts: EnabledBackup is not null))
        .Append(BackupKeyRing.GetValidationError(nameof(PreviousBackupEncryptionKey), PreviousBackupEncryptionKey)).OfType<string>();
}
