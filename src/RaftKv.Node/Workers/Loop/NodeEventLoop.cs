using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>
/// The event loop for the drivers of all groups. It passes queued inputs to the drivers, pumps them, and flushes the transport once for all. Any
/// thread may post, and one thread at a time runs the loop.
/// </summary>
/// <remarks>
/// A worker or connection that posts while the loop is idle runs it inline, which saves a thread switch in each stage of a write. Application
/// requests, ticks, and work left after a few rounds go to the loop's own thread. That lets requests form batches, and keeps a borrowed thread only
/// briefly.
/// <para>Each source bounds its share of the queue: requests by the groups' limits, worker results by the work submitted, ticks to one, and messages
/// by the host's memory budget, which makes connections wait.</para>
/// </remarks>
internal sealed class NodeEventLoop : IPoolWorkItem
{
    // The memory that a message uses in addition to its encoded size.
    private const int MessageOverheadBytes = 256;

    // Pump and flush after at most this many inputs, so that a long queue does not delay the first results.
    private const int InputsPerFlushMax = 1024;

    // About 1 MiB. It is separate from the memory for other messages, which large entries may fill.
    private const int QueuedUrgentCopiesMax = 8192;

    // A thread that runs the loop inline returns after this many rounds, and the loop's own thread continues.
    private const int RoundsOnCallerThreadMax = 4;

    private readonly Lock _lock = new();
    private readonly Executor _thread;
    private readonly Executor _applyThreads;
    private readonly Scheduler _scheduler;
    private readonly ConcurrentDictionary<GroupId, GroupDriverRunner> _groups = new();
    private readonly GroupInputSorter _sorter = new();
    private readonly MemoryQuota _receiveQuota;
    private readonly EntryMemoryLimiter _entryMemoryLimiter;

    // Groups that wait for other groups to free entry memory. Each is queued at most once.
    private readonly Queue<GroupDriverRunner> _groupsWaitingForMemory = new();
    private List<LoopInput> _queuedInputs = [];
    private List<LoopInput> _spareInputList = [];
    private TaskCompletionSource? _memoryFreedSignal;
    private IInlinableWorkItem? _inlineWork;
    private ITransport _transport = null!;
    private LogWriteWorker _logWriteWorker = null!;

    // The sizes of the queued messages and of the messages being handled.
    private long _queuedMessageBytes;
    private long _processingMessageBytes;
    private int _queuedUrgentCopyCount;

    // How many inputs of the current round have been passed to the sorter.
    private int _startedInputCount;
    private bool _isTickQueued;
    private bool _isRunning = true;

    /// <summary>Creates a loop. Nothing runs before <see cref="Start"/>.</summary>
    public NodeEventLoop(Executor thread, Executor applyThreads, Scheduler scheduler, MemoryBudget memory)
    {
        (_thread, _applyThreads, _scheduler) = (thread, applyThreads, scheduler);
        (_receiveQuota, _entryMemoryLimiter) = (memory.ReceivedMessageQuota, memory.EntryLimiter);
    }

    /// <summary>The pools that the cores of several groups share. Only the loop uses them.</summary>
    public CorePools CorePools { get; } = new(busyCores: 64);

    /// <summary>How many inputs wait.</summary>
    public int QueueLength
    {
        get
        {
            using (Uninterruptible.Enter(_lock))
                return _queuedInputs.Count;
        }
    }

    /// <summary>Starts handling inputs, including those that were posted earlier.</summary>
    public void Start(ITransport transport, LogWriteWorker logWriteWorker)
    {
        (_transport, _logWriteWorker) = (transport, logWriteWorker);
        _thread.Enqueue(this);
    }

    /// <summary>Starts delivering ticks and messages to a group.</summary>
    public void AddGroup(GroupId id, GroupDriverRunner group) => _groups[id] = group;

    public void RemoveGroup(GroupId id, GroupDriverRunner group) => _groups.TryRemove(KeyValuePair.Create(id, group));

    /// <summary>Posts a request of the application.</summary>
    /// <param name="group">The target group.</param>
    /// <param name="request">The request.</param>
    /// <param name="isOnlyRequest">Whether no other request is in flight, so that waiting for a batch would gain nothing.</param>
    public void Post(GroupDriverRunner group, RequestInput request, bool isOnlyRequest)
    {
        if (!EnqueueAndTryClaimLoop(new LoopInput(group, request)))
            return;
        if (isOnlyRequest)
            Run(RoundsOnCallerThreadMax);
        else
            _thread.Enqueue(this);
    }

    /// <summary>Posts an input from a worker or a connection.</summary>
    public void Post(GroupDriverRunner group, NodeInput input)
    {
        // An apply thread with more groups to serve lets their results form a batch.
        if (input is not AppliedInput || _applyThreads.QueueLength == 0)
            Post(new LoopInput(group, input));
        else if (EnqueueAndTryClaimLoop(new LoopInput(group, input)))
            _thread.Enqueue(this);
    }

    /// <summary>Posts an input from a connection. It is dropped if the group does not run here.</summary>
    public void Post(GroupId id, NodeInput input)
    {
        if (_groups.TryGetValue(id, out GroupDriverRunner? group))
            Post(group, input);
    }

    /// <summary>Posts an input to every group.</summary>
    public void PostToAll(NodeInput input) => Post(new LoopInput(null, input));

    /// <summary>Runs an action that posts inputs for several groups. An idle loop handles them in one round, and not in a round each.</summary>
    public void PostTogether(Action postInputs)
    {
        bool mustRunLoop;
        using (Uninterruptible.Enter(_lock))
            (mustRunLoop, _isRunning) = (!_isRunning, true);
        try
        {
            postInputs();
        }
        finally
        {
            if (mustRunLoop)
                _thread.Enqueue(this);
        }
    }

    /// <summary>Posts a tick unless one is already queued, so that a stalled loop does not get a burst of ticks.</summary>
    public void PostTick()
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_isTickQueued)
                return;
            _isTickQueued = true;
        }
        if (EnqueueAndTryClaimLoop(new LoopInput(null, TickInput.Instance)))
            _thread.Enqueue(this);
    }

    /// <summary>Posts messages to the groups that they name, as soon as the memory budget allows.</summary>
    public ValueTask PostAsync(IReadOnlyList<Message> messages)
    {
        long bytes = 0;
        // A foreach would allocate an enumerator for each delivery.
        for (int i = 0; i < messages.Count; i++)
            bytes += MessageOverheadBytes + MessageCodec.Measure(messages[i]);
        return TryPost(messages, bytes, out Task? whenMemoryFreed)
            ? ValueTask.CompletedTask
            : PostWhenMemoryFreedAsync(messages, bytes, whenMemoryFreed);
    }

    /// <summary>Posts the messages of an urgent connection, or drops them if too many wait. It applies no command on the caller's thread.</summary>
    public void PostUrgentCopies(IReadOnlyList<Message> messages)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_queuedUrgentCopyCount >= QueuedUrgentCopiesMax)
                return;
            _queuedUrgentCopyCount += messages.Count;
        }
        Post(new LoopInput(null, new MessagesInput(messages) { AreUrgentCopies = true }));
    }

    void IPoolWorkItem.Run() => Run(int.MaxValue);

    private async ValueTask PostWhenMemoryFreedAsync(IReadOnlyList<Message> messages, long bytes, Task whenMemoryFreed)
    {
        do
            await whenMemoryFreed.InPlace();
        while (!TryPost(messages, bytes, out whenMemoryFreed!));
    }

    // A delivery larger than the whole budget is admitted when nothing else is queued.
    private bool TryPost(IReadOnlyList<Message> messages, long bytes, [NotNullWhen(false)] out Task? whenMemoryFreed)
    {
        bool mustRunLoop;
        using (Uninterruptible.Enter(_lock))
        {
            long usedBytes = _queuedMessageBytes + _processingMessageBytes;
            if (usedBytes > 0 && usedBytes + bytes > _receiveQuota.BytesMax)
            {
                _memoryFreedSignal ??= new TaskCompletionSource();
                whenMemoryFreed = _memoryFreedSignal.Task;
                return false;
            }
            _queuedInputs.Add(new LoopInput(null, new MessagesInput(messages)));
            _queuedMessageBytes += bytes;
            _receiveQuota.ReserveIgnoringLimit(bytes);
            mustRunLoop = !_isRunning;
            _isRunning = true;
        }
        // A quick command is applied here after the loop is released, so a slow disk can delay only this connection. The log's thread must never do
        // this, because a state machine that waits for disk space needs that thread to free some.
        if (mustRunLoop)
            Run(RoundsOnCallerThreadMax, appliesInline: true);
        whenMemoryFreed = null;
        return true;
    }

    private void Post(LoopInput input)
    {
        if (EnqueueAndTryClaimLoop(input))
            Run(RoundsOnCallerThreadMax);
    }

    // Returns true if the loop is idle. The caller must then run it.
    private bool EnqueueAndTryClaimLoop(LoopInput input)
    {
        using (Uninterruptible.Enter(_lock))
        {
            _queuedInputs.Add(input);
            bool mustRunLoop = !_isRunning;
            _isRunning = true;
            return mustRunLoop;
        }
    }

    // The thread may belong to the application or a transport. Application continuations must not run on it, because they could block the loop or
    // deadlock on it.
    private void Run(int roundsMax, bool appliesInline = false)
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = _scheduler.MarkAsLibraryThread();
        using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
        IInlinableWorkItem? inlineWork = RunRounds(roundsMax);
        if (appliesInline)
            inlineWork?.RunInline();
        else
            inlineWork?.Schedule();
    }

    // Returns the quick work of the last round, if the loop has become idle after it.
    private IInlinableWorkItem? RunRounds(int roundsMax)
    {
        IInlinableWorkItem? inlineWork = null;
        try
        {
            for (int round = 0; round < roundsMax; round++)
            {
                if (TakeInputs() is not { } inputs)
                    return inlineWork;
                ScheduleAndClear(ref inlineWork);
                Handle(inputs);
                (inlineWork, _inlineWork) = (_inlineWork, null);
            }
            ScheduleAndClear(ref inlineWork);
        }
        catch (Exception e)
        {
            AbandonRound(e, inlineWork);
        }
        _thread.Enqueue(this);
        return null;
    }

    private static void ScheduleAndClear(ref IInlinableWorkItem? work)
    {
        IInlinableWorkItem? takenWork = work;
        work = null;
        takenWork?.Schedule();
    }

    // This thread has claimed the loop, so an exception must not escape. The loop's own thread continues: it stops the groups, which then reject the
    // rest of the round's inputs.
    private void AbandonRound(Exception error, IInlinableWorkItem? inlineWork) => UnhandledErrorReporter.RunEach(
        () =>
        {
            List<LoopInput> remainingInputs = [.. _sorter.TakeRemaining(), .. _spareInputList.Skip(_startedInputCount)];
            using (Uninterruptible.Enter(_lock))
                _queuedInputs.InsertRange(0, remainingInputs);
            _spareInputList.Clear();
        },
        () => FaultRunningGroups(error),
        _applyThreads.WakeThreads,
        () => inlineWork?.Schedule(),
        () => ScheduleAndClear(ref _inlineWork));

    // Stopped groups get no input. Otherwise an error that recurs in every round would keep the loop running forever.
    private void FaultRunningGroups(Exception error)
    {
        if (_groups.All(static group => group.Value.WhenStopped.IsCompleted))
            return;
        FaultInput fault = new(NodeErrorFactory.FromWorkerException(error));
        using (Uninterruptible.Enter(_lock))
            _queuedInputs.Insert(0, new LoopInput(null, fault));
    }

    // Releases the previous inputs and takes all queued ones. If there are none, the loop becomes idle, and the next thread to post runs it.
    private List<LoopInput>? TakeInputs()
    {
        TaskCompletionSource? memoryFreedSignal = null;
        List<LoopInput>? takenInputs = null;
        using (Uninterruptible.Enter(_lock))
        {
            if (_processingMessageBytes > 0)
            {
                _receiveQuota.Release(_processingMessageBytes);
                (memoryFreedSignal, _memoryFreedSignal) = (_memoryFreedSignal, null);
            }
            (_processingMessageBytes, _queuedMessageBytes) = (_queuedMessageBytes, 0);
            _spareInputList.Clear();
            (_startedInputCount, _queuedUrgentCopyCount) = (0, 0);
            _isRunning = _queuedInputs.Count > 0;
            if (_isRunning)
            {
                (takenInputs, _spareInputList, _queuedInputs) = (_queuedInputs, _queuedInputs, _spareInputList);
                _isTickQueued = false;
            }
        }
        memoryFreedSignal?.SetResult();
        return takenInputs;
    }

    private void Handle(List<LoopInput> inputs)
    {
        for (int i = 0; i < inputs.Count; i++)
        {
            _startedInputCount = i + 1;
            Sort(inputs[i]);
        }
        for (int count = 1; _sorter.TryTake(out LoopInput input, out bool isLastOfGroup); count++)
        {
            GroupDriverRunner group = input.Group!;
            group.Handle(input.Input);
            bool isFlushDue = count % InputsPerFlushMax == 0;
            if (isLastOfGroup || isFlushDue)
                Pump(group);
            if (isFlushDue)
                Flush();
        }
        Flush();
    }

    private void Sort(LoopInput input)
    {
        if (input.Group is { } group)
        {
            Sort(group, input.Input);
        }
        else if (input.Input is MessagesInput delivery)
        {
            SortMessages(delivery);
        }
        else
        {
            foreach ((_, GroupDriverRunner runner) in _groups)
                Sort(runner, input.Input);
        }
    }

    private void Sort(GroupDriverRunner group, NodeInput input)
    {
        if (_sorter.HasInputs(group) || !group.Deferrer.TryDefer(input))
            _sorter.Add(group, input);
    }

    // Consecutive messages for one group are delivered together. Messages for a group that does not run here are dropped, and their senders retry.
    private void SortMessages(MessagesInput delivery)
    {
        IReadOnlyList<Message> messages = delivery.Messages;
        for (int end = 0; end < messages.Count;)
        {
            (int start, GroupId id) = (end, messages[end].Group);
            while (end < messages.Count && messages[end].Group == id)
                end++;
            if (!_groups.TryGetValue(id, out GroupDriverRunner? group))
                continue;
            if (end > start + 1 || delivery.AreUrgentCopies || _sorter.HasInputs(group)
                || !group.Deferrer.TryDefer(messages[start], out Message? response))
                _sorter.Add(group, delivery, start, end - start);
            else if (response is not null)
                _transport.Send(response);
        }
    }

    private void Flush()
    {
        for (int waitingGroupCount = _groupsWaitingForMemory.Count; waitingGroupCount > 0
            && _entryMemoryLimiter.HasSharedCacheCapacity; waitingGroupCount--)
        {
            GroupDriverRunner group = _groupsWaitingForMemory.Dequeue();
            group.IsInMemoryWaitQueue = false;
            Pump(group);
        }
        _applyThreads.WakeThreads();
        FlushTransport();
        _logWriteWorker.StartQueuedWrites();
    }

    // A group that waits for memory gets no input when other groups free some, so the loop queues that group and pumps it again.
    private void Pump(GroupDriverRunner group)
    {
        if (group.Pump() is { } inlineWork)
        {
            ScheduleAndClear(ref _inlineWork);
            _inlineWork = inlineWork;
        }
        if (!group.IsWaitingForMemory || group.IsInMemoryWaitQueue)
            return;
        group.IsInMemoryWaitQueue = true;
        _groupsWaitingForMemory.Enqueue(group);
    }

    private void FlushTransport()
    {
        try
        {
            _transport.Flush();
        }
        catch (Exception e)
        {
            // An exception here is a bug. No group can continue without the transport, but the process survives.
            FaultRunningGroups(e);
        }
    }
}
