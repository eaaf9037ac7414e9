using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Notices;
using RaftKv.Node.Persistence;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>One group's interface to the shared log. The disk thread owns the Readys that are being written.</summary>
internal sealed class GroupLogSink(
    LogWriteWorker logWriteWorker,
    EntryStore entryStore,
    ITransport transport,
    LogReadLimiter readLimiter,
    CommitLatencyTracker commitLatencyTracker,
    NodeStatusPublisher publisher,
    Scheduler scheduler,
    Action<NodeInput> postInput) : ILogSink
{
    private readonly List<Ready> _readyBatch = [];
    private readonly CatchUpReadTracker _catchUpReads = new(logWriteWorker.Throttle);
    private WalBatch? _stagedBatch;
    private bool _isInBatch;

    /// <summary>Null outside a simulation.</summary>
    public INodeTestHooks? TestHooks { get; init; }

    public EntryStore EntryStore => entryStore;

    public void Persist(Ready ready)
    {
        TestHooks?.BeforePersist(ready);
        commitLatencyTracker.OnQueuedForDisk(ready);
        logWriteWorker.EnqueueWrite(this, ready);
    }

    public void Release(LogIndex through) => logWriteWorker.EnqueueRelease(this, through);

    public void BeginInstall(LogPosition position, Configuration configuration) => logWriteWorker.Enqueue(this, () =>
    {
        entryStore.Replacement.Begin(position, configuration);
        postInput(new InstallBegunInput());
    });

    public void EndInstall() => logWriteWorker.Enqueue(this, () =>
    {
        entryStore.Replacement.End();
        postInput(new InstallEndedInput());
    });

    public void Doubt() => logWriteWorker.Enqueue(this, entryStore.Repair.Doubt);

    public void Distrust() => logWriteWorker.Enqueue(this, () =>
    {
        entryStore.Replacement.Distrust();
        postInput(new StateDistrustedInput(entryStore.Base));
    });

    public void Trust() => logWriteWorker.Enqueue(this, entryStore.Replacement.Trust);

    // Runs on the disk thread, because a concurrent write could change the log between reads.
    public void Serve(NodeId to, RepairAsk ask) => logWriteWorker.Enqueue(this, () =>
    {
        transport.SendRepair(to, entryStore.Repair.Serve(ask));
        transport.Flush();
    });

    public void Mend(ReadOnlyMemory<Entry> entries) => logWriteWorker.Enqueue(this, () =>
    {
        entryStore.Repair.Mend(entries.Span);
        publisher.OnEntriesRepaired(entries.Length);
        postInput(new RepairDoneInput(entryStore.Repair.Damage));
    });

    public void ReleaseDamage(LogPosition machine) => logWriteWorker.Enqueue(this, () =>
    {
        entryStore.Repair.TryRelease(machine);
        postInput(new RepairDoneInput(entryStore.Repair.Damage));
    });

    public void BeginAnew(LogPosition machine) => logWriteWorker.Enqueue(this, () =>
    {
        string damageDescription = entryStore.Repair.Damage.Places;
        publisher.OnLogDiscarded(damageDescription, entryStore.Repair.BeginAnew(scheduler.NextRandom(), machine));
        postInput(new RepairDoneInput(entryStore.Repair.Damage));
    });

    public void SetLogAndStateAside() => logWriteWorker.Enqueue(this, () =>
    {
        entryStore.Repair.SetAside(scheduler.NextRandom());
        publisher.OnFormerWitnessSetAside();
        postInput(new RepairDoneInput(entryStore.Repair.Damage));
    });

    // Reads use separate threads, so that they do not wait behind flushes. The core requests one range per peer and one to apply, and repeats
    // outstanding requests with every heartbeat.
    public void Read(LogRange range)
    {
        bool isForPeer = IsCatchUpReadForPeer(range);
        if (!isForPeer || _catchUpReads.TryBeginRead(range.First))
        {
            readLimiter.Threads.Enqueue(() => _ = ReadAsync(range, isForPeer));
        }
    }

    /// <summary>Adds the group to the next write. Returns true if it was not part of it yet.</summary>
    /// <param name="ready">A Ready to write, or null for only the initial state of a new group.</param>
    public bool AddToBatch(Ready? ready)
    {
        Invariant.Check(_stagedBatch is null && (ready is null || _readyBatch.Count == 0 || ready.Number > _readyBatch[^1].Number));
        if (ready is not null)
            _readyBatch.Add(ready);
        (bool wasInBatch, _isInBatch) = (_isInBatch, true);
        return !wasInBatch;
    }

    public void StageIntoWalBatch(WalBatch batch) => entryStore.Stage(_readyBatch, _stagedBatch = batch);

    /// <summary>Sends the votes and acknowledgements that waited for the write to be durable.</summary>
    public void SendAfterPersist(ITransport transport)
    {
        Invariant.Check(_stagedBatch is { IsDurable: true });
        foreach (Ready ready in _readyBatch)
        {
            foreach (Message message in ready.SendAfterPersist.Span)
                transport.Send(message);
        }
    }

    /// <summary>Notifies the driver that the write is durable and its messages have been sent.</summary>
    public void OnWriteDurable()
    {
        Invariant.Check(_stagedBatch is { IsDurable: true });
        (_stagedBatch, _isInBatch) = (null, false);
        if (_readyBatch.Count == 0)
            return;
        long lastReadyNumber = _readyBatch[^1].Number;
        _readyBatch.Clear();
        postInput(new PersistedInput(lastReadyNumber));
    }

    /// <summary>Notifies the driver that its release is durable.</summary>
    public void OnReleased() => postInput(new ReleasedInput(entryStore.Base));

    // A read error faults only this group.
    private async Task ReadAsync(LogRange range, bool isForPeer)
    {
        await readLimiter.AcquireReadSlotAsync(isForPeer).OnExecutor();
        long payloadBytes = 0;
        try
        {
            ReadOnlyMemory<Entry> entries = entryStore.Read(range with { BytesMax = Math.Min(range.BytesMax, readLimiter.BytesPerRead) });
            payloadBytes = SumPayloadBytes(entries.Span);
            readLimiter.ReserveMemory(payloadBytes);
            if (isForPeer)
                await _catchUpReads.ThrottleAndEndReadAsync(range.First, payloadBytes).OnExecutor();
            postInput(new LogReadInput(range, entries));
        }
        catch (Exception e)
        {
            postInput(new FaultInput(NodeErrorFactory.FromWorkerException(e)));
        }
        finally
        {
            readLimiter.ReleaseSlotAndMemory(isForPeer, payloadBytes);
        }
    }

    // A leader reads entries that it has already applied only to send them to peers.
    private bool IsCatchUpReadForPeer(LogRange range) => publisher.Status is { Raft.Role: Role.Leader } status && range.First <= status.Applied;

    private static long SumPayloadBytes(ReadOnlySpan<Entry> entries)
    {
        long bytes = 0;
        foreach (Entry entry in entries)
            bytes += entry.Payload.Length;
        return bytes;
    }
}
