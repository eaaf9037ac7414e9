using RaftKv.Node.Threads;
using RaftKv.Storage;

namespace RaftKv.Node.Limits;

/// <summary>
/// Keeps only an <see cref="AdmissionWindow"/> of writes in flight. The others wait here, where they cause no work, and where they can be canceled
/// or refused with a known outcome. See docs/internals/admission.md. Thread-safe.
/// </summary>
/// <remarks>
/// A call tries <see cref="TryEnter"/>. If that fails, it copies its data and awaits <see cref="EnterAsync"/> in place. Waiters continue one after
/// another on a thread of their own, so that they keep their order, and delay neither Raft's loop nor any timer.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="timeout">How long a call may take, including its wait.</param>
/// <param name="windowBytesMax">The largest window.</param>
/// <param name="reporter">Makes overload visible.</param>
internal sealed class AdmissionQueue(TimeProvider time, TimeSpan timeout, long windowBytesMax, OverloadReporter reporter)
{
    /// <summary>What a write counts in addition to its payload.</summary>
    public const int OverheadBytes = 512;

    private const int ApplicationCommandOverheadBytes = 2048;

    // However large they are, so that one is transmitted while the other is flushed.
    private const int WritesInFlightMin = 2;
    private const int FreeTicketsMax = 1024;
    private const int ReleaseBytesMax = 4096;
    private const int ReleasesInFlightMin = 16;
    private const int ForeignEntriesDuringProbeMax = 1;

    private readonly Lock _lock = new();
    private readonly Scheduler _scheduler = Scheduler.FromTimeProvider(time);
    private readonly AdmissionWindow _window = new(timeout, windowBytesMax);
    private readonly AdmissionOrder _order = new(time);
    private readonly LinkedList<AdmissionWaiter> _waiters = new();
    private readonly Queue<AdmissionWaiter> _lateWaiters = new();
    private readonly Stack<AdmissionTicket> _freeTickets = new();
    private readonly long _createdAt = time.GetTimestamp();
    private long _inFlightBytes;
    private int _inFlightCount;
    private long _waitingBytes;
    private long _backlogStartedAt;
    private long _expectedLogIndex;
    private ITimer? _timer;
    private bool _isDispatching;
    private bool _isStopped;

    /// <summary>The memory that waiters may use. The default is for an owner that has a limit of its own.</summary>
    public long WaitingBytesMax { get; init; } = long.MaxValue / 2;

    /// <summary>Whether the application applies the writes. Even a small one may then take milliseconds, so the window starts with fewer.</summary>
    public bool RunsApplicationCommands { get => _window.RunsApplicationCommands; init => _window.RunsApplicationCommands = value; }

    /// <summary>Called under the queue's lock. It is null in a client, which must assume that the cluster is idle.</summary>
    public Func<ClusterActivity>? GetActivity { get; init; }

    /// <summary>Returns why no write can be served now, or null. A refused waiter reports that instead of overload.</summary>
    public Func<RaftKvException?>? FindOutage { get; init; }

    /// <summary>The approximate number of waiters.</summary>
    public int WaitingCount => _waiters.Count;

    // The owner may have stopped because the application's clock throws.
    private long Now => _isStopped ? _createdAt : time.GetTimestamp();

    private bool HasRoom => _inFlightBytes < _window.Bytes || _inFlightCount < WritesInFlightMin || _isStopped;

    /// <summary>How long a write may wait now. If it were sent later, it would probably end with an unknown outcome.</summary>
    public TimeSpan WaitMax => timeout - TimeSpan.FromTicks(Math.Clamp(2 * _window.ExpectedLatency.Ticks, timeout.Ticks / 5, timeout.Ticks / 2));

    private Action<object?> CancelCallback => field ??= entry => Cancel((LinkedListNode<AdmissionWaiter>)entry!);

    /// <summary>Returns the largest window for a node with the given <c>MemoryBytesMax</c>. It fits into the node's unwritten entries.</summary>
    public static long WindowBytesMaxFor(long memoryBytesMax) => Math.Max(memoryBytesMax / 16, (memoryBytesMax / 8) - (4 * 1024 * 1024));

    /// <summary>Returns the time until the deadline of a call. It is negative afterward.</summary>
    public TimeSpan RemainingTimeOf(long startedAt) => timeout - time.GetElapsedTime(startedAt);

    /// <summary>Admits a write that need not wait, or that is a later step of an admitted call. Otherwise returns null.</summary>
    public AdmissionTicket? TryEnter(long payloadBytes)
    {
        if (AdmissionTicket.TryJoinCurrent(this) is { } sharedTicket)
            return sharedTicket;
        long now = time.GetTimestamp();
        using (Uninterruptible.Enter(_lock))
        {
            if (_waiters.Count > 0 || _isDispatching || !HasRoom)
                return null;
            if (_inFlightCount == 0)
                _window.OnFirstWrite(time.GetElapsedTime(_createdAt, now));
            return CreateTicket(CountedBytesOf(payloadBytes), now, now, isProbe: _inFlightCount == 0 && GetActivity?.Invoke().IsIdle != false);
        }
    }

    /// <summary>Waits until a write is admitted.</summary>
    /// <exception cref="RaftKvException">The write could not finish in time, or the waiters have used up their memory.</exception>
    public ValueTask<AdmissionTicket> EnterAsync(long payloadBytes, AdmissionKind kind, CancellationToken cancellationToken)
    {
        AdmissionWaiter waiter = new(CountedBytesOf(payloadBytes), kind, time.GetTimestamp(), cancellationToken);
        LinkedListNode<AdmissionWaiter> entry = new(waiter);
        waiter.Registration = cancellationToken.UnsafeRegister(CancelCallback, entry);
        if (!TryAdd(entry))
            waiter.Refuse(FindOutage?.Invoke() ?? reporter.Refuse($"Waiting writes have reached their memory limit of {WaitingBytesMax} bytes."));
        else if (cancellationToken.IsCancellationRequested)
            Cancel(entry);
        return waiter.Task;
    }

    /// <summary>Waits for a limited time until the current waiters have left, so that an orderly stop still sends them.</summary>
    public async Task DrainAsync(TimeSpan duration)
    {
        if (duration <= TimeSpan.Zero || (WaitingCount == 0 && !Volatile.Read(ref _isDispatching)))
            return;
        using CancellationTokenSource limit = new(duration, time);
        try
        {
            (await EnterAsync(0, AdmissionKind.Release, limit.Token).InPlace()).Dispose();
        }
        catch (Exception e) when (e is OperationCanceledException or RaftKvException)
        {
            // The stop fails the remaining waiters.
        }
    }

    /// <summary>Admits all writes from now on. Call it when the owner has stopped, so that each fails with the owner's reason.</summary>
    public void Stop()
    {
        Volatile.Write(ref _isStopped, true);
        StartDispatching();
    }

    /// <summary>Frees a ticket's part of the window. Only the ticket calls this.</summary>
    public void Leave(AdmissionTicket ticket)
    {
        long now = Now;
        using (Uninterruptible.Enter(_lock))
        {
            _inFlightBytes -= ticket.Sample.Bytes;
            _inFlightCount--;
            if (ticket.HasResponse)
                RecordCompletion(ticket.Sample, now);
            else if (time.GetElapsedTime(ticket.StartedAt, now) > timeout * 0.9)
                _window.OnTimedOut(ticket.Sample, time.GetElapsedTime(_createdAt, now));
            if (!ticket.IsShared && _freeTickets.Count < FreeTicketsMax)
                _freeTickets.Push(ticket);
            if (_waiters.Count == 0 || _isDispatching || !HasRoom)
                return;
        }
        StartDispatching();
    }

    private static long LimitFor(AdmissionWaiter waiter, long limit) => waiter.Kind == AdmissionKind.Release ? limit + (limit / 4) : limit;

    private long CountedBytesOf(long payloadBytes) => payloadBytes + (RunsApplicationCommands ? ApplicationCommandOverheadBytes : OverheadBytes);

    private void RecordCompletion(AdmissionSample write, long now)
    {
        ClusterActivity activity = GetActivity?.Invoke() ?? default;
        // A follower seems idle while the backlog is in the leader's link. The entries that arrive during its probe reveal the other writers.
        if (activity.LastLogIndex > _expectedLogIndex + ForeignEntriesDuringProbeMax)
            write = write with { IsProbe = false };
        _window.IsLeader = activity.IsLeader;
        _window.OnCompleted(write, time.GetElapsedTime(_createdAt, now));
    }

    private AdmissionTicket CreateTicket(long bytes, long startedAt, long now, bool isProbe)
    {
        _inFlightBytes += bytes;
        _inFlightCount++;
        _expectedLogIndex = 1 + (isProbe ? GetActivity?.Invoke().LastLogIndex ?? 0 : _expectedLogIndex);
        AdmissionTicket ticket = _freeTickets.TryPop(out AdmissionTicket? freeTicket) ? freeTicket : new AdmissionTicket(this);
        ticket.Reset(startedAt, new AdmissionSample(time.GetElapsedTime(_createdAt, now), bytes, _inFlightBytes, isProbe));
        return ticket;
    }

    private bool TryAdd(LinkedListNode<AdmissionWaiter> entry)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_waitingBytes + entry.Value.Bytes > LimitFor(entry.Value, WaitingBytesMax))
                return false;
            _timer ??= CreateTimer();
            if (_waiters.Count == 0)
                _backlogStartedAt = entry.Value.StartedAt;
            _waiters.AddLast(entry);
            _waitingBytes += entry.Value.Bytes;
            reporter.AddWaiting(1);
            if (_isDispatching || !HasRoom)
                return true;
        }
        StartDispatching();
        return true;
    }

    // Finds the late waiters while no write completes.
    private ITimer CreateTimer()
    {
        TimeSpan interval = TimeSpan.FromMilliseconds(Math.Clamp(timeout.TotalMilliseconds / 50, 1, 100));
        using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
        return time.CreateTimer(static queue => ((AdmissionQueue)queue!).StartDispatching(), this, interval, interval);
    }

    private AdmissionWaiter Remove(LinkedListNode<AdmissionWaiter> entry)
    {
        _waiters.Remove(entry);
        _waitingBytes -= entry.Value.Bytes;
        reporter.AddWaiting(-1);
        if (_waiters.Count == 0)
            Interlocked.Exchange(ref _timer, null)?.Dispose();
        return entry.Value;
    }

    private void Cancel(LinkedListNode<AdmissionWaiter> entry)
    {
        long now = Now;
        bool isLastingBacklog;
        using (Uninterruptible.Enter(_lock))
        {
            if (entry.List is null)
                return;
            _order.OnCanceled(Remove(entry), now);
            isLastingBacklog = time.GetElapsedTime(_backlogStartedAt, now) > timeout;
        }
        // Callers that give up early are never refused.
        if (isLastingBacklog && FindOutage?.Invoke() is null)
            reporter.Warn();
        using (_scheduler.MarkAsLibraryThread())
            entry.Value.Cancel();
    }

    private void StartDispatching()
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_isDispatching || _waiters.Count == 0)
                return;
            _isDispatching = true;
        }
        _scheduler.RunApplicationCode(ApplicationCodeKind.Admission, Dispatch);
    }

    private void Dispatch()
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = _scheduler.MarkAsLibraryThread();
        try
        {
            while (TakeNext() is { } next)
                next.Waiter.Admit(next.Ticket);
        }
        catch
        {
            Volatile.Write(ref _isDispatching, false);
            throw;
        }
    }

    // Returns null, and ends the dispatching, if no waiter can be admitted now.
    private (AdmissionWaiter Waiter, AdmissionTicket Ticket)? TakeNext()
    {
        long now = Now;
        using (Uninterruptible.Enter(_lock))
        {
            LinkedListNode<AdmissionWaiter>? next =
                RefuseLateWaiters(now) ?? (_waiters.Count > 0 && HasRoom ? _order.ChooseNext(_waiters, now) : null);
            _isDispatching = next is not null;
            return next is null ? null : (Remove(next), CreateTicket(next.Value.Bytes, next.Value.StartedAt, now, isProbe: false));
        }
    }

    // Stops at a late release that may exceed the window, and returns it.
    private LinkedListNode<AdmissionWaiter>? RefuseLateWaiters(long now)
    {
        while (_waiters.First is { } oldest && time.GetElapsedTime(oldest.Value.StartedAt, now) > WaitMax && !_isStopped)
        {
            // The count is for large writes, of which one can exceed the window by more than a quarter.
            if (oldest.Value is { Kind: AdmissionKind.Release, Bytes: <= ReleaseBytesMax }
                && (_inFlightBytes < LimitFor(oldest.Value, _window.Bytes) || _inFlightCount < ReleasesInFlightMin))
            {
                return oldest;
            }
            _lateWaiters.Enqueue(Remove(oldest));
            // It counts as waiting until it has failed.
            _waitingBytes += oldest.Value.Bytes;
            reporter.AddWaiting(1);
            if (_lateWaiters.Count == 1)
                _scheduler.RunApplicationCode(ApplicationCodeKind.Admission, FailLateWaiters);
        }
        return null;
    }

    // A job of its own, because each failure throws, and thousands of them would stop the admissions for seconds.
    private void FailLateWaiters()
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = _scheduler.MarkAsLibraryThread();
        for (bool hasMore = true; hasMore;)
        {
            AdmissionWaiter waiter;
            using (Uninterruptible.Enter(_lock))
            {
                waiter = _lateWaiters.Dequeue();
                _waitingBytes -= waiter.Bytes;
                hasMore = _lateWaiters.Count > 0;
                if (!hasMore)
                    _lateWaiters.TrimExcess();
            }
            RaftKvException reason = FindOutage?.Invoke() ?? reporter.Refuse("Too many writes are pending for this one to finish in time.");
            reporter.AddWaiting(-1);
            waiter.Refuse(reason);
        }
    }
}
