using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Diagnostics;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Erasure;

/// <summary>
/// Requests an erasure for a caller on this member, and reports its progress. <see cref="ErasureStarter"/> does the leader's part, and
/// <see cref="LocalFileEraser"/> each member's.
/// </summary>
internal sealed class ErasureService(
    IRaftNode node, StoreReader reader, ErasureStarter starter, ErasureConditionWaiter waiter, BackupScheduler? backupScheduler,
    StoreDiagnostics diagnostics)
{
    /// <summary>How long a caller waits for the members by default.</summary>
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(10);

    // How long a status query waits for a change of the members to be applied.
    private static readonly TimeSpan MembershipChangeTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan WitnessPollInterval = TimeSpan.FromMilliseconds(500);

    /// <inheritdoc cref="KeyValueStore.EraseAsync"/>
    public async Task<ErasureStatus> EraseAsync(TimeSpan? timeout, bool isForced, CancellationToken cancellationToken)
    {
        TimeSpan effectiveTimeout = timeout == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : timeout ?? DefaultTimeout;
        ArgumentOutOfRangeException.ThrowIfLessThan(effectiveTimeout, TimeSpan.Zero, nameof(timeout));
        await starter.RequestAsync(isForced, cancellationToken).InPlace();
        // Even with a short timeout, the history is compacted when the call returns, unless the backups hold the erasure up.
        await WaitForStatusAsync(
            status => status.PendingReason is null || status.IsBlockedByBackup, [], starter.StartTimeout, cancellationToken).InPlace();
        TimeProvider clock = Scheduler.FromTimeProvider(node.Time);
        for (long startedAt = clock.GetTimestamp(); ;)
        {
            List<MemberFacts> witnesses = await QueryWitnessesAsync(cancellationToken).InPlace();
            TimeSpan remaining = effectiveTimeout - clock.GetElapsedTime(startedAt);
            bool isLastWait = ListWitnesses().Length == 0 || remaining <= WitnessPollInterval;
            ErasureStatus status = await WaitForStatusAsync(
                static status => !status.IsRunning, witnesses,
                !isLastWait ? WitnessPollInterval : remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero, cancellationToken).InPlace();
            if (isLastWait || !status.IsRunning)
                return status;
        }
    }

    /// <inheritdoc cref="KeyValueStore.GetErasureStatusAsync"/>
    public async Task<ErasureStatus> GetStatusAsync(CancellationToken cancellationToken)
    {
        await reader.ReadBarrierAsync(cancellationToken).InPlace();
        List<MemberFacts> witnesses = await QueryWitnessesAsync(cancellationToken).InPlace();
        return ReadStatus(witnesses) is { AreMembersChanging: false } stableStatus
            ? stableStatus
            : await WaitForStatusAsync(static status => !status.AreMembersChanging, witnesses, MembershipChangeTimeout, cancellationToken).InPlace();
    }

    private NodeId[] ListWitnesses() =>
        [.. node.Members.List().Where(static member => member.Kind == MemberKind.Witness).Select(static member => member.NodeId)];

    // A witness cannot propose a report, so it is asked.
    private async Task<List<MemberFacts>> QueryWitnessesAsync(CancellationToken cancellationToken) =>
        ListWitnesses() is [_, ..] witnesses ? await diagnostics.QueryAsync(witnesses, cancellationToken).InPlace() : [];

    private async Task<ErasureStatus> WaitForStatusAsync(
        Func<ErasureStatus, bool> isFinal, List<MemberFacts> witnesses, TimeSpan waitTimeout, CancellationToken cancellationToken)
    {
        ErasureStatus? status = null;
        await waiter.WaitAsync(
            () => (status = TryReadStatus(witnesses) ?? status) is not null && isFinal(status), waitTimeout, cancellationToken).InPlace();
        return status ?? ReadStatus(witnesses);
    }

    private MemberErasure DescribeWitness(NodeId witness, MemberFacts? facts) => new()
    {
        NodeId = witness,
        Name = diagnostics.NameOf(witness),
        IsDone = facts is { IsWitnessErased: not false },
        IsAbsent = facts is null,
        Failure = null,
        Remainders = facts is { IsWitnessErased: null } ? ["its files, if it has received any data; upgrade this witness, and it erases them"]
            : facts is { IsWitnessErased: true, UnerasableData: { } remainder } ? [remainder]
            : [],
    };

    // The erasure continues while this member's state is being rebuilt.
    private ErasureStatus? TryReadStatus(List<MemberFacts> witnesses)
    {
        try
        {
            return ReadStatus(witnesses);
        }
        catch (RaftKvException readFailure) when (readFailure.Error is RaftKvError.Repairing or RaftKvError.Storage)
        {
            return null;
        }
    }

    // A removal takes effect when it is appended, but the record of the former member appears only when it is applied. So read in this order.
    private ErasureStatus ReadStatus(List<MemberFacts> witnesses)
    {
        IReadOnlyList<ClusterMember> currentMembers = node.Members.List();
        RaftNodeStatus status = node.Status;
        return reader.Read(view => ReadStatus(view, currentMembers, status, witnesses));
    }

    private ErasureStatus ReadStatus(
        MvccReadTransaction view, IReadOnlyList<ClusterMember> currentMembers, RaftNodeStatus status, List<MemberFacts> witnesses)
    {
        ErasureRecord erasure = ErasureRecord.Read(view);
        (bool isPending, long revision) = (erasure.PendingRequestRevision > 0, Math.Max(erasure.PendingRequestRevision, erasure.Revision));
        ErasureReport? ReportOf(NodeId member) => isPending ? null : ErasureReport.Read(view, member);
        MemberErasure[] members =
        [
            .. from member in currentMembers
               where member.Kind != MemberKind.Witness
               let report = ReportOf(member.NodeId)
               select new MemberErasure
               {
                   NodeId = member.NodeId,
                   Name = diagnostics.NameOf(member.NodeId),
                   IsDone = report is { Step: ErasureStep.Done },
                   IsAbsent = status.Health?.Absent.Contains(member.NodeId) == true,
                   Failure = report is { Step: ErasureStep.Working, Text.Length: > 0 } ? report.Text : null,
                   Remainders = report is { Step: ErasureStep.Done } ? ErasureTextCodec.Split(report.Text) : [],
               },
            .. from member in currentMembers
               where member.Kind == MemberKind.Witness
               let witness = DescribeWitness(member.NodeId, witnesses.Find(facts => facts.Id == member.NodeId.Value))
               where witness is not { IsDone: true, Remainders.Count: 0 }
               select witness,
        ];
        BackupErasure? backup = backupScheduler?.DescribeErasure(BackupState.Read(view), revision);
        bool awaitsBackup = isPending && starter.MustWaitForBackup(view, revision);
        bool areMembersChanging = status.Applied < status.Raft.ConfigurationIndex;
        bool hasLeaderErasureFailed = members.Any(member => member.NodeId == node.Leader && member.Failure is not null);
        return new ErasureStatus
        {
            Revision = revision,
            PendingReason = isPending ? DescribePendingReason(awaitsBackup, backup?.Failure) : null,
            IsBlockedByBackup = awaitsBackup && backup!.Failure is not null,
            Members = members,
            FormerMembers = [.. FormerMemberRecords.ReadAll(view).Where(former => currentMembers.All(member => member.NodeId != former.NodeId)
                && ReportOf(former.NodeId) is not { Step: ErasureStep.Done, Text: "" })],
            AreMembersChanging = areMembersChanging,
            Objects = isPending ? [] : ErasureTextCodec.Split(erasure.UnerasedObjectNames),
            Backup = backup,
            IsRunning = revision > 0 && (isPending || areMembersChanging || (backup is { IsSaved: false, Failure: null } && !hasLeaderErasureFailed)
                || members.Any(static member => member is { IsDone: false, IsAbsent: false, Failure: null })),
        };
    }

    private static string DescribePendingReason(bool awaitsBackup, string? backupFailure) => !awaitsBackup
        ? "The leader starts the erasure when all replicated objects have stored a snapshot."
        : "The erasure waits until the latest changes are backed up, because they could never be restored otherwise. To give up those restore "
            + $"points, run raftkv erase --force, or call ForceErasureAsync.{(backupFailure is null ? "" : $" Saving fails: {backupFailure}")}";
}
