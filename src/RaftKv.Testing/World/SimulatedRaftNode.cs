using RaftKv.Leases;
using RaftKv.Node;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Testing.World;

/// <summary>
/// A simulated member's <see cref="RaftNode"/>, as its application calls it. This class takes the place of the thread pool: each response is an
/// event of the simulation, and the caller continues inside that event. A program that awaits nothing else is deterministic.
/// </summary>
/// <remarks>When the process ends, the requests in flight fail. Writes fail with <see cref="WriteOutcome.Unknown"/>.</remarks>
internal sealed class SimulatedRaftNode(
    SimulatedCluster cluster, SimulatedNode node, SimulatedProcess process, RaftNode innerNode, SplittableRandom random) : ILocalRaftNode
{
    private const double BusyRejectionChance = 0.6;

    private readonly LinkedList<Action<RaftKvException>> _inFlightFailureCallbacks = new();
    private RaftNodeStatus? _finalStatus;

    public TimeProvider Time => innerNode.Time;

    public RaftNodeStatus Status => _finalStatus ?? innerNode.Status;

    public NodeId? Leader => _finalStatus is null ? innerNode.Leader : null;

    public Task<RaftKvException?> Stopped => field ??= WaitForStopAsync();

    public ClusterMembers Members => innerNode.Members;

    public string? Conflict => innerNode.Conflict;

    public bool IsConfiguredInitialMember => Inner.IsConfiguredInitialMember;

    public long AppliedBytes => Inner.AppliedBytes;

    public IStorageDirectory RootDirectory => Inner.RootDirectory;

    bool IRaftNode.IsShortOfSpace => Inner.IsShortOfSpace;

    private ILocalRaftNode Inner => innerNode;

    private bool IsShuttingDown => !process.HasEnded && node.IsShuttingDown;

    public ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        new(WriteAsync(payload, command => innerNode.ProposeAsync(command, cancellationToken)));

    public ValueTask CommitAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        new(WriteAsync(payload, command => AwaitCompletion(innerNode.CommitAsync(command, cancellationToken))));

    public ValueTask<CommandResult> ProposeAdmittedAsync(
        ReadOnlyMemory<byte> payload, AdmissionTicket ticket, bool completesOnCommit, CancellationToken cancellationToken) =>
        new(WriteAsync(payload, command => Inner.ProposeAdmittedAsync(command, ticket, completesOnCommit, cancellationToken)));

    public void StopWithFault(RaftKvException reason) => process.RunOrDefer(() => Inner.StopWithFault(reason));

    public void CountRefusedWrite() => Inner.CountRefusedWrite();

    public ValueTask ReadBarrierAsync(CancellationToken cancellationToken = default) =>
        new(CallAsync(() => AwaitCompletion(innerNode.ReadBarrierAsync(cancellationToken))));

    public Task<LogPosition> BackupAsync(Stream destination) =>
        CallAsync(() => new ValueTask<LogPosition>(innerNode.BackupAsync(destination).ToLibrary()));

    public Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default) =>
        CallAsync(() => new ValueTask<NodeId>(innerNode.TransferLeadershipAsync(target, cancellationToken).ToLibrary()));

    public Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default) =>
        CallAsync(() => new ValueTask<NodeId>(innerNode.WaitForLeaderAsync(cancellationToken).ToLibrary()));

    public Task<LeaderChange> WaitForLeaderChangeAsync(LeaderChange? known, CancellationToken cancellationToken = default) =>
        CallAsync(() => new ValueTask<LeaderChange>(innerNode.WaitForLeaderChangeAsync(known, cancellationToken).ToLibrary()));

    async Task IRaftNode.WaitForStatusAsync(Func<RaftNodeStatus, bool> condition, CancellationToken cancellationToken) =>
        await CallAsync(() => AwaitCompletion(new ValueTask(Inner.WaitForStatusAsync(condition, cancellationToken)))).InPlace();

    public DiskStatus GetDiskStatus() => innerNode.GetDiskStatus();

    public Task PrepareStopAsync(TimeSpan gracePeriod) =>
        CallAsync(() => AwaitCompletion(new ValueTask(innerNode.PrepareStopAsync(gracePeriod).ToLibrary())));

    public Task WaitUntilMayCloseAsync() =>
        IsShuttingDown ? CallAsync(() => AwaitCompletion(new ValueTask(Inner.WaitUntilMayCloseAsync()))) : Task.CompletedTask;

    public void EndShutdownGracePeriod() => process.RunOrDefer(Inner.EndShutdownGracePeriod);

    public string ExplainNoLeader() => Inner.ExplainNoLeader();

    // A store is also closed after its process has ended, only to release its memory.
    public Task StopAsync(Func<ValueTask> closeMachine) => !IsShuttingDown
        ? closeMachine().AsTask()
        : CallAsync(() => AwaitCompletion(
            new ValueTask(innerNode.StopAsync(() => new ValueTask(CloseMachineAsEventAsync(closeMachine))).ToLibrary())));

    public void SendDatagram(NodeId to, ReadOnlyMemory<byte> datagram) => innerNode.SendDatagram(to, datagram);

    public void SendUrgentDatagram(NodeId to, ReadOnlyMemory<byte> datagram, Func<ReadOnlyMemory<byte>> encodeCopy) =>
        Inner.SendUrgentDatagram(
            to, node.ChecksNoHoldKeys ? WithoutOfferToCheckKeys(datagram, isUrgentCopy: false) : datagram,
            node.ChecksNoHoldKeys ? () => WithoutOfferToCheckKeys(encodeCopy(), isUrgentCopy: true) : encodeCopy);

    public void ReceiveDatagrams(Action<NodeId, ReadOnlyMemory<byte>> receiver) => innerNode.ReceiveDatagrams(receiver);

    /// <summary>Makes a call inside the process, as soon as it is not paused. Exactly one of the callbacks runs, as a later event.</summary>
    public void CallInProcess<T>(Func<ValueTask<T>> call, WriteOutcome outcomeIfProcessEnds, Action<T> onSuccess, Action<Exception> onFailure)
    {
        if (_finalStatus?.StopReason is { } stopReason)
        {
            ScheduleResponse(() => onFailure(CreateFailure(stopReason, WriteOutcome.NotApplied)));
            return;
        }
        LinkedListNode<Action<RaftKvException>> failureCallbackNode = _inFlightFailureCallbacks.AddLast(
            reason => onFailure(CreateFailure(reason, outcomeIfProcessEnds)));
        process.RunOrDefer(() => _ = RunCallAsync());

        async Task RunCallAsync()
        {
            Action respond;
            try
            {
                T result = await call().InPlace();
                respond = () => onSuccess(result);
            }
            catch (Exception failure)
            {
                respond = () => onFailure(failure);
            }
            if (process.HasEnded)
                return;
            _inFlightFailureCallbacks.Remove(failureCallbackNode);
            ScheduleResponse(respond);
        }
    }

    /// <summary>Fails the requests in flight when the process has ended.</summary>
    public void OnProcessEnded()
    {
        RaftKvException exitError = new("The member's simulated process is no longer running.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Stopped,
        };
        _finalStatus = innerNode.Status.AsStopped(exitError);
        foreach (Action<RaftKvException> failCall in _inFlightFailureCallbacks)
            ScheduleResponse(() => failCall(_finalStatus.StopReason!));
        _inFlightFailureCallbacks.Clear();
    }

    private static RaftKvException CreateFailure(RaftKvException reason, WriteOutcome outcome) =>
        new(reason.Message, outcome, null, reason) { Error = reason.Error };

    private static async ValueTask<bool> AwaitCompletion(ValueTask call)
    {
        await call.InPlace();
        return true;
    }

    // Closing wakes the application's waiters. Under an executor's synchronization context, they would continue on the real thread pool.
    private async Task CloseMachineAsEventAsync(Func<ValueTask> closeMachine)
    {
        TaskCompletionSource eventSignal = new();
        ScheduleResponse(() => process.RunOrDefer(eventSignal.SetResult));
        await eventSignal.Task.InPlace();
        await closeMachine().InPlace();
    }

    private Task<RaftKvException?> WaitForStopAsync()
    {
        TaskCompletionSource<RaftKvException?> pendingStopReason = new();
        CallInProcess(() => new ValueTask<RaftKvException?>(innerNode.Stopped.ToLibrary()), WriteOutcome.NotApplied, pendingStopReason.SetResult,
            _ => pendingStopReason.SetResult(_finalStatus!.StopReason));
        return pendingStopReason.Task;
    }

    private Task<T> WriteAsync<T>(ReadOnlyMemory<byte> payload, Func<ReadOnlyMemory<byte>, ValueTask<T>> write)
    {
        cluster.OnProposing?.Invoke(payload);
        // Copy the payload if the process is paused. It makes the call later, when the caller may have reused that memory.
        ReadOnlyMemory<byte> command = process.IsPaused ? payload.ToArray() : payload;
        if (Status.StopReason is not null || cluster.NowMicros >= node.OverloadedUntilMicros)
            return CallAsync(() => write(command), WriteOutcome.Unknown);
        RaftKvException overloadError = new("The memory budget for requests is exhausted.", WriteOutcome.NotApplied) { Error = RaftKvError.Busy };
        if (!random.Chance(BusyRejectionChance))
        {
            CallInProcess(() => write(command), WriteOutcome.Unknown, static _ => { }, static _ => { });
            overloadError = new RaftKvException("The request did not complete before its deadline.", WriteOutcome.Unknown)
            {
                Error = RaftKvError.Timeout,
            };
        }
        return CallAsync(() => ValueTask.FromException<T>(overloadError), WriteOutcome.Unknown);
    }

    private Task<T> CallAsync<T>(Func<ValueTask<T>> call, WriteOutcome outcomeIfProcessEnds = WriteOutcome.NotApplied)
    {
        TaskCompletionSource<T> pendingResponse = new();
        CallInProcess(call, outcomeIfProcessEnds, pendingResponse.SetResult, pendingResponse.SetException);
        return pendingResponse.Task;
    }

    // In production, a response arrives on a thread of the member.
    private void ScheduleResponse(Action respond) => cluster.Events.ScheduleAfter(0, () =>
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = new(SynchronizationContext.Current, Scheduler.FromTimeProvider(Time));
        respond();
    });

    private static ReadOnlyMemory<byte> WithoutOfferToCheckKeys(ReadOnlyMemory<byte> datagram, bool isUrgentCopy) =>
        LeaseMessageCodec.Decode(datagram) is (var requestId, _, { } responses)
            ? LeaseMessageCodec.EncodeResponse(requestId, responses.ConvertAll(WithoutOfferToCheckKeys), isUrgentCopy)
            : datagram;

    private static LeaderLeaseResponse WithoutOfferToCheckKeys(LeaderLeaseResponse response) =>
        response.Outcome == LeaseRequestOutcome.AliveWithoutKeyCheck ? response with { Outcome = LeaseRequestOutcome.Alive } : response;
}
