using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;
using RaftKv.Operations;
using RaftKv.Watch;

namespace RaftKv.Cli.Clusters;

/// <summary>A running cluster of an application or of servers, as the commands see it.</summary>
/// <remarks>
/// Calls throw <see cref="RaftKvException"/> if they fail, and <see cref="IOException"/> if this kind of cluster does not support them.
/// </remarks>
internal interface IClusterAdmin : IAsyncDisposable
{
    /// <summary>Gets the status of the given members, and then of the other members that they know. Unreachable members are included.</summary>
    Task<IReadOnlyList<MemberStatusRow>> GetStatusesAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Like <see cref="GetStatusesAsync"/>, for a view that refreshes periodically. For servers, it queries only the given endpoints.
    /// </summary>
    Task<IReadOnlyList<MemberStatusRow>> PollStatusesAsync(CancellationToken cancellationToken) => GetStatusesAsync(cancellationToken);

    /// <summary>Lists the members from one member's local state. This works without a leader.</summary>
    Task<IReadOnlyList<ListedMember>> ListMembersAsync(CancellationToken cancellationToken);

    /// <summary>Asks a reachable member to collect diagnostic facts about all members, as JSON.</summary>
    Task<string> GetDiagnosticsJsonAsync(MemberStatusRow member, bool withHashes, CancellationToken cancellationToken);

    /// <summary>Like <see cref="GetDiagnosticsJsonAsync"/>, for a member whose status query failed because it may still be starting.</summary>
    /// <exception cref="RaftKvException">The member provides no facts either.</exception>
    Task<string> GetStartupDiagnosticsJsonAsync(MemberStatusRow member, CancellationToken cancellationToken) =>
        Task.FromException<string>(member.QueryFailure!);

    /// <summary>Changes the members.</summary>
    /// <param name="change">The change. Its IDs are <see cref="ListedMember.Id"/> values, or 0 for a new member without a given ID.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>For a new member, its ID and instructions for starting it. Otherwise null.</returns>
    Task<(string Id, string Next)?> ChangeMembersAsync(MembershipOrder change, CancellationToken cancellationToken);

    Task MoveLeaderAsync(ListedMember member, CancellationToken cancellationToken);

    /// <summary>Reads a range of any size at one revision, in key order.</summary>
    Task ReadRangeAsync(KeyRange range, RangeOptions options, Action<KeyValue> onPair, CancellationToken cancellationToken);

    Task<long> CountAsync(KeyRange range, CancellationToken cancellationToken);

    /// <summary>Delivers the batches of <see cref="OperatorWatch"/>, each change once, until it is canceled or fails.</summary>
    Task WatchAsync(KeyRange range, long fromRevision, Action<WatchBatch> onBatch, CancellationToken cancellationToken);

    /// <summary>Runs a put or a step of an import with <see cref="OperatorKeyWriter"/>.</summary>
    Task<OperatorResponse> WriteKeysAsync(OperatorRequest request, CancellationToken cancellationToken);

    Task<DeleteResult> DeleteAsync(KeyRange range, CancellationToken cancellationToken);

    Task CompactAsync(long revision, CancellationToken cancellationToken);

    /// <summary>Starts an erasure, and returns its progress as <see cref="ErasureStatusJsonWriter"/>.</summary>
    Task<string> StartErasureAsync(bool isForced, CancellationToken cancellationToken);

    /// <summary>Dismisses former members, and returns the progress of the last erasure as <see cref="ErasureStatusJsonWriter"/>.</summary>
    Task<string> DismissFormerMembersAsync(long[] memberIds, CancellationToken cancellationToken);

    /// <summary>Returns the progress of the last erasure as <see cref="ErasureStatusJsonWriter"/>.</summary>
    Task<string> GetErasureStatusAsync(CancellationToken cancellationToken);

    /// <summary>Runs one of the <see cref="JobAndQueueAdminHandler"/> on jobs and queues.</summary>
    Task<WorkResponse> RunJobOrQueueOperationAsync(OperatorRequest request, CancellationToken cancellationToken);

    /// <summary>Clears all alarms, and returns descriptions of those that were active.</summary>
    Task<IReadOnlyList<string>> DisarmAlarmsAsync(CancellationToken cancellationToken);

    /// <summary>Writes a backup. An application writes the store's own format. A server writes an etcd snapshot, always of its local state.</summary>
    Task BackupAsync(Stream destination, bool serializable, Action<long, long> progress, CancellationToken cancellationToken);
}
