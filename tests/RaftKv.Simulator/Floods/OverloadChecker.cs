using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Floods;

/// <summary>Checks that floods without any other fault cost nothing but refused calls.</summary>
/// <param name="app">The application.</param>
/// <param name="ledger">The floods' calls.</param>
/// <param name="bytesPerSecond">The bandwidth of the links or the disks, whichever is less.</param>
/// <param name="isSteady">Whether the scenario is one long, even flood, which must keep the bottleneck busy.</param>
internal sealed class OverloadChecker(SimulatedApplication app, FloodLedger ledger, long bytesPerSecond, bool isSteady)
{
    private const int TimersMax = 200;
    private const int TimersPerAdmittedCallMax = 2;
    private const int LargeWriteBytesMin = 16 * 1024;
    private const int InFlightSecondsMax = 2;
    private const int LastingFloodMillisMin = 10_000;
    private const double UnknownShareMax = 0.01;
    private const double UsefulShareMin = 0.3;
    private const double SteadyUsefulShareMin = 0.85;

    private readonly HashSet<Replica> _floodedReplicas = [];
    private Term? _term;
    private long _polledAtMicros;
    private long _backlogMicros;
    private long _usefulBytesAtPoll;
    private long _usefulBytesInBacklog;
    private bool _hasCheckedHolds;

    private long InFlightBytesMax => InFlightSecondsMax * bytesPerSecond;

    private long UsefulBytes => BytesOf(ledger.Calls.Where(static call => call.Outcome == WriteOutcome.Applied));

    public void RecordFlood(Replica replica, Flood flood)
    {
        _term ??= app.Cluster.Leader?.Driver?.Term;
        _floodedReplicas.UnionWith(flood.IsRemote ? app.Replicas : [replica]);
    }

    public void CheckHolder(Replica replica, Hold[] holds, bool isServed)
    {
        _hasCheckedHolds = true;
        foreach (Hold hold in holds)
            app.Require(hold.IsHeld, $"Member {replica.Node.Id} has lost its {hold.GetType().Name} in a flood.");
        app.Require(isServed || _floodedReplicas.Contains(replica), $"A small call failed on member {replica.Node.Id}, which has no flood.");
    }

    public void CheckReplacement(string prefix, DeleteResult delete, PutResult put) =>
        app.Require(put.Revision > delete.Revision, $"A put has passed the earlier deletion of {prefix}.");

    public void Poll(int clientTimerCount)
    {
        FloodCall[] pending = [.. ledger.Calls.Where(static call => call.Outcome is null)];
        long usefulBytes = UsefulBytes;
        if (BytesOf(pending) > bytesPerSecond)
        {
            _backlogMicros += app.Now - _polledAtMicros;
            _usefulBytesInBacklog += usefulBytes - _usefulBytesAtPoll;
        }
        _usefulBytesAtPoll = usefulBytes;
        _polledAtMicros = app.Now;
        // The final healing removes the limits, and then pauses members.
        if (!app.Cluster.Network.BandwidthLimiter.IsLimited)
            return;
        // An admitted call may have timers if it is remote or has several steps, and a window can hold all of a flood's small calls.
        int timersMax = TimersMax + (TimersPerAdmittedCallMax * ledger.Calls.Count(
            static call => call.Flood is { ValueBytes: FloodValue.BytesMin } and ({ IsRemote: true } or { HasSeveralSteps: true })));
        foreach (Replica replica in app.Replicas)
        {
            SimulatedNode node = replica.Node;
            CheckMemory(replica, pending);
            app.Require(!(node.Driver?.Term > _term), $"Member {node.Id} has seen an election in a flood.");
            app.Require(node.ArmedTimerCount <= timersMax, $"Member {node.Id} has {node.ArmedTimerCount} timers for {pending.Length} calls.");
        }
        app.Require(clientTimerCount <= timersMax, $"The client has {clientTimerCount} timers for {pending.Length} calls.");
        // A direct proposal waits inside the node, where this check cannot see it.
        long inFlightBytes = BytesOf(pending.Where(static call => call is { IsProposed: true, Flood.Kind: not FloodKind.Proposal }));
        app.Require(
            inFlightBytes <= InFlightBytesMax,
            $"{inFlightBytes} bytes are in flight, but the cluster completes only {bytesPerSecond} in a second.");
    }

    /// <param name="storedIds">The calls that were applied, in that order.</param>
    public void Finish(List<int> storedIds)
    {
        FloodCall[] unknown = [.. ledger.Calls.Where(static call => call.Failure?.Outcome == WriteOutcome.Unknown)];
        if (unknown.Length > UnknownShareMax * ledger.Calls.Count)
            app.Fail($"{unknown.Length} of {ledger.Calls.Count} calls have an unknown outcome. {unknown[0]} failed: {unknown[0].Failure!.Message}");
        // A write that its caller's release or revocation has overtaken fails with LeaseNotFound.
        foreach (FloodCall call in ledger.Calls.Where(static call => call.Failure is { Error: not (RaftKvError.Busy or RaftKvError.Timeout) }))
            app.Fail($"{call} failed with {call.Failure!.Error}: {call.Failure.Message}");
        long usefulBytes = UsefulBytes;
        // The window needs the first second to grow, and the callers of a burst may all give up by then.
        long capacityBytes = bytesPerSecond * (_backlogMicros - FeatureWorkload.Second) / FeatureWorkload.Second;
        // Only a lasting backlog prefers the callers that still have time, and only if their writes are known to be unrelated.
        bool servesLateCallers = ledger.Calls.Any(static call => call is
        {
            IsCanceled: true, Flood: { Millis: < LastingFloodMillisMin } or { Kind: not (FloodKind.Put or FloodKind.Transaction) },
        });
        app.Require(
            usefulBytes >= UsefulShareMin * capacityBytes || servesLateCallers,
            $"Successful writes used {usefulBytes} of {capacityBytes} bytes of capacity.");
        if (isSteady)
            CheckSteadyThroughput();
        CheckOrder(storedIds);
        if (_hasCheckedHolds && _backlogMicros > 0)
            app.Cluster.ActiveCheckers.Add(typeof(OverloadChecker));
    }

    private static long BytesOf(IEnumerable<FloodCall> calls) => calls.Sum(static call => (long)call.Flood.ValueBytes);

    // Writes that complete before or after the backlog do not count, because they would hide an idle link.
    private void CheckSteadyThroughput()
    {
        app.Require(_backlogMicros >= LastingFloodMillisMin * 1000L, $"The backlog of a steady flood lasted only {_backlogMicros / 1000} ms.");
        long capacityBytes = bytesPerSecond * _backlogMicros / FeatureWorkload.Second;
        app.Require(
            _usefulBytesInBacklog >= SteadyUsefulShareMin * capacityBytes,
            $"A steady flood used {_usefulBytesInBacklog} of {capacityBytes} bytes of capacity.");
    }

    // Objects and direct proposals have limits of their own, which these floods do not reach. An admitted call may exceed the store's limit.
    private void CheckMemory(Replica replica, FloodCall[] pending)
    {
        long bytes = BytesOf(pending.Where(call => call.Caller == replica
            && call.Flood is { IsRemote: false, ValueBytes: >= LargeWriteBytesMin, Kind: not (FloodKind.ObjectCommand or FloodKind.Proposal) }));
        long bytesMax = replica.Store.Memory.RequestBytes;
        app.Require(bytes <= bytesMax + InFlightBytesMax, $"Member {replica.Node.Id} holds {bytes} bytes of large writes. Its limit is {bytesMax}.");
    }

    // The simulated connections of a client reorder its requests, and a lease has no revision. Calls with several steps are admitted in order,
    // but their first steps may end in another.
    private void CheckOrder(List<int> storedIds)
    {
        Dictionary<Flood, int> lastIds = new(ReferenceEqualityComparer.Instance);
        foreach (FloodCall call in storedIds.Where(static id => id != FloodValue.InvalidId).Select(id => ledger.Calls[id]))
        {
            if (call.Flood is { Callers: FloodCallers.Patient, IsRemote: false, HasSeveralSteps: false, Kind: not FloodKind.Grant }
                && lastIds.GetValueOrDefault(call.Flood) > call.Id)
            {
                app.Fail($"{call} was applied after call {lastIds[call.Flood]}.");
            }
            lastIds[call.Flood] = call.Id;
        }
    }
}
