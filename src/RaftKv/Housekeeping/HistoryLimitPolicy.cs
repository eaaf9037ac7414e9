using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Records;

namespace RaftKv.Housekeeping;

/// <summary>Decides whether the default history limit applies, and keeps the records that all members base this decision on.</summary>
/// <remarks>
/// The default applies to a cluster that was bootstrapped with Peers or without a history option, and to a store that was small when it got a
/// replicated object. Each fact has its own record, because earlier releases read and write these records while they share a cluster with this one.
/// </remarks>
internal sealed class HistoryLimitPolicy(
    IRaftNode node, StoreReader reader, KeyValueStoreOptions options, Func<bool> isConfiguredInitialMember, Func<bool> hasCreatedStoreWithDefaults)
{
    /// <summary>
    /// Marks a single member that was restored without history. Its configured ID then does not mean that the cluster predates Peers.
    /// </summary>
    public const string RestoredRecordName = "raftkv/restored";

    /// <summary>Marks a store that was created without a history option, or was small when it got a replicated object or an integration.</summary>
    public const string DefaultHistoryLimitRecordName = "raftkv/bound-for-objects";

    /// <summary>A store of this size may keep its history on purpose.</summary>
    public const long LargeStoreBytes = 64 * 1024 * 1024;

    private const long DefaultBytesMax = 256 * 1024 * 1024;

    // Marks a cluster that existed before Peers was configured. Such a cluster keeps its history.
    private const string PredatesPeersRecordName = "raftkv/older-than-peers";

    private readonly bool _usesPeers = options is { Peers: not null } or { PeerSource: not null };
    private bool? _isRestoredWithoutHistory;
    private bool _isDefaultLimitRecorded;

    /// <summary>Whether the history is limited by age or by the number of revisions.</summary>
    public bool HasAgeOrRevisionLimit => options.HistoryRevisionsMax > 0 || options.HistoryTimeMax > TimeSpan.Zero;

    /// <summary>The limit according to the options alone, or 0 for none. The records may change it.</summary>
    public long ConfiguredLimitBytes => options.HistoryBytesMax ?? (_usesPeers ? DefaultLimitBytes : 0);

    /// <summary>The default limit, which leaves half of the quota for live data.</summary>
    public long DefaultLimitBytes => options.StoreBytesMax > 0 ? Math.Min(DefaultBytesMax, options.StoreBytesMax / 2) : DefaultBytesMax;

    /// <summary>Whether this member has written <see cref="PendingRecordCommand"/>.</summary>
    public bool IsDecisionRecorded { get; set; }

    /// <summary>The change that the leader should propose, so that the decision outlasts the current members. Null if none is due.</summary>
    public UpdateRecordsCommand? PendingRecordCommand => !IsDecisionRecorded && FindPendingRecordChange() is { } change ? new([change]) : null;

    /// <summary>The change by which the first leader gives the other members the default limit, even after it has stepped down.</summary>
    public UpdateRecordsCommand? PendingDefaultLimitCommand =>
        hasCreatedStoreWithDefaults() && !_isDefaultLimitRecorded && TryHasRecord(DefaultHistoryLimitRecordName) is { } isRecorded
        && !(_isDefaultLimitRecorded = isRecorded)
            ? new([new RecordChange { Name = DefaultHistoryLimitRecordName }])
            : null;

    private bool UsesDefaultLimitForPeers => _usesPeers && options.HistoryBytesMax is null;

    private bool IsRetentionUnconfigured => !options.HasHistoryOption;

    // Whether any member's ID was configured by hand. Earlier releases did not record that Peers bootstrapped a cluster, so after the initial members
    // have left, the IDs are the only evidence. Peers generates IDs of twelve digits. An operator can choose such an ID too, so the IDs can prove
    // only that a cluster predates Peers.
    private bool HasManuallyAssignedId =>
        node.Status.Raft.Configuration.Members().Any(static member => member.Value is < 100_000_000_000 or > 999_999_999_999);

    private bool HasManuallyConfiguredMember => HasManuallyAssignedId || isConfiguredInitialMember();

    /// <summary>Returns the limit, or 0 for none.</summary>
    /// <exception cref="RaftKvException">The store cannot be read.</exception>
    public long ReadLimitBytes()
    {
        bool predatesPeers = UsesDefaultLimitForPeers
            && ((HasManuallyConfiguredMember && !HasRecord(RestoredRecordName)) || HasRecord(PredatesPeersRecordName));
        long limitBytes = predatesPeers ? 0 : ConfiguredLimitBytes;
        return limitBytes == 0 && IsRetentionUnconfigured && (hasCreatedStoreWithDefaults() || HasRecord(DefaultHistoryLimitRecordName))
            ? DefaultLimitBytes
            : limitBytes;
    }

    /// <summary>Whether the default limit applies. Nobody has asked for that history, so it is dropped before a write is rejected.</summary>
    public bool CanDropHistoryForWrites()
    {
        try
        {
            return options.HistoryBytesMax is null && ReadLimitBytes() > 0;
        }
        catch (RaftKvException)
        {
            // The member is stopping, or its store is being rebuilt. Requests report that.
            return false;
        }
    }

    /// <summary>Returns the record that enables the default limit, or null if a retention is configured or the store is large.</summary>
    public RecordChange? CreateDefaultHistoryLimitRecord(long usedBytes) =>
        IsRetentionUnconfigured && usedBytes < LargeStoreBytes ? new RecordChange { Name = DefaultHistoryLimitRecordName } : null;

    private RecordChange? FindPendingRecordChange()
    {
        if (_usesPeers)
        {
            return UsesDefaultLimitForPeers && HasManuallyConfiguredMember && IsRestoredWithoutHistory() == false
                ? new RecordChange { Name = PredatesPeersRecordName }
                : null;
        }
        // The cluster runs without Peers. Record that if the IDs do not show it, so that adding Peers later does not make it look like a new cluster.
        if (!HasManuallyAssignedId)
            return new RecordChange { Name = PredatesPeersRecordName };
        return IsRestoredWithoutHistory() == true ? new RecordChange { Name = RestoredRecordName, IsDeletion = true } : null;
    }

    private bool? IsRestoredWithoutHistory() => _isRestoredWithoutHistory ??= TryHasRecord(RestoredRecordName);

    // Returns null while the store cannot be read.
    private bool? TryHasRecord(string recordName)
    {
        try
        {
            return HasRecord(recordName);
        }
        catch (RaftKvException)
        {
            return null;
        }
    }

    private bool HasRecord(string recordName) => reader.Read(view => view.GetBlob(BlobNames.ForRecord(KeyRange.ToUtf8(recordName)))) is not null;
}
