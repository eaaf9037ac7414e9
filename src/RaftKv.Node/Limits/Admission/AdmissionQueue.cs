using RaftKv.Node.Threads;
using RaftKv.Storage;

namespace RaftKv.Node.Limits;

/// <summary>
/// Keeps only an <see cref="AdmissionWindow"/> of writes in flight. The others wait here, where they cause no work, and where they can be canceled
/// or refused with a known outcome. See docs/internals/admission.md. Thread-safe.
/// </summary>
/// <remarks>
/// A call tries <see cref="TryEnter"/>. If that fails, it copies its data and awaits <c>EnterAsync</c> in place. Waiters continue one after
/// another on a thread of their own, so that they keep their order, and delay neither Raft's loop nor any timer.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="timeout">How long a call may take, including its wait.</param>
/// <param name="windowBytesMax">The largest window.</param>
/// <param name="reporter">Makes overload visible.</param>
/// <param name="feedsAnotherWindow">See <see cref="AdmissionWindow"/>.</param>
internal sealed class AdmissionQueue(
    TimeProvider time, TimeSpan timeout, long windowBytesMax, OverloadReporter reporter, bool feedsAnotherWindow = false)
{
    /// <summary>What a write counts in addition to its payload.</summary>
    public const int OverheadBytes = 512;

    private const int ApplicationCommandOverheadBytes = 2048;
    private const int FreeTicketsMax = 1024;
    private const int ReleaseBytesMax = 4096;
    private const int ReleasesInFlightMin = 16;

    private static readonly TimeSpan LastingBacklogMin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan DrainPollInterval = TimeSpan.FromMilliseconds(5);

    // If the timer has not run for this long, the process was paused.
    private static readonly TimeSpan ProcessPauseMin = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Scheduler _scheduler = Scheduler.FromTimeProvider(time);
    private readonly AdmissionWindow _window = new(timeout, windowBytesMax, feedsAnotherWindow);
    private readonly AdmissionOrder _order = new(time);
    private readonly LinkedList<AdmissionWaiter> _waiters = new();

    // Writes that were admitted before, and then held. They go first.
    private readonly LinkedList<AdmissionWaiter> _resumedWaiters = new();
    private readonly Queue<AdmissionWaiter> _lateWaiters = new();
    private readonly Stack<AdmissionTicket> _freeTickets = new();
    private readonly long _createdAt = time.GetTimestamp();
    private long _inFlightBytes;
    private int _inFlightCount;
    private int _timedOutCount;

    // Changing it takes all tickets out of the window.
    private int _windowEpoch;

    // The window when it last had room. After shrinking, the writes in flight exceed it for a while, which must not exclude releases.
    private long _filledWindowBytes;
    private long _waitingBytes;
    private long _backlogStartedAt;
    private long _timerRanAt;
    private int _heldCount;
    private ITimer? _timer;
    private bool _isDispatching;
    private bool _isStopped;

    /// <summary>The memory that waiters may use. The default is for an owner that has a limit of its own.</summary>
    public long WaitingBytesMax { get; init; } = long.MaxValue / 2;

    /// <summary>Whether the application applies the writes. Even a small one may then take milliseconds, so the window starts with fewer.</summary>
    public bool RunsApplicationCommands { get => _window.RunsApplicationCommands; init => _window.RunsApplicationCommands = value; }

    /// <summary>Reads an <see cref="AppliedBytesCounter"/>. It is called under the queue's lock.</summary>
    public Func<long>? GetClusterBytes { get; init; }

    /// <summary>Returns whether the writer is on the leader. It is called under the queue's lock. Null for a client.</summary>
    public Func<bool>? IsLeader { get => _window.IsLeader; init => _window.IsLeader = value; }

    /// <summary>Reads <see cref="RaftNodeStatus.IsLeaderLinkCongested"/>. It is called under the queue's lock.</summary>
    public Func<bool>? IsLinkCongested { get; init; }

    /// <summary>Whether a pause of the process extends the waiters' deadlines, as it does for a member's proposals, which count ticks.</summary>
    public bool IgnoresPauses { get; init; }

    /// <summary>Null for a member, which itself repeats the proposals that a leader has lost.</summary>
    public LostWriteDetector? LostWrites { get; init; }

    /// <summary>Returns why no write can be served now, or null. A refused waiter reports that instead of overload.</summary>
    public Func<RaftKvException?>? FindOutage { get; init; }

    /// <summary>Returns a further limit for <see cref="WaitMax"/>, if an admitted call must meet an earlier deadline of its owner.</summary>
    public Func<TimeSpan>? GetWaitLimit { get; init; }

    /// <summary>The approximate number of waiters, without the held writes.</summary>
    public int WaitingCount => _waiters.Count + _resumedWaiters.Count;

    // The owner may have stopped because the application's clock throws.
    private long Now => _isStopped ? _createdAt : time.GetTimestamp();

    private bool HasRoom => _window.HasRoom(_inFlightBytes, _inFlightCount) || _isStopped;

    private long AverageBytesInFlight => _inFlightBytes / Math.Max(1, _inFlightCount);

    /// <summary>How long a write may wait now. If it were sent later, it would probably end with an unknown outcome.</summary>
    /// <remarks>A high latency may be over soon, so a write may wait for half of the timeout, unless a narrow link causes that latency.</remarks>
    public TimeSpan WaitMax => Durations.Min(
        timeout - Durations.Min((timeout / 5) + ExpectedLatency, timeout * (_window.IsLinkNarrow ? 0.9 : 0.5)), GetWaitLimit?.Invoke() ?? timeout);

    /// <inheritdoc cref="AdmissionWindow.ExpectedLatency"/>
    public TimeSpan ExpectedLatency => _window.ExpectedLatency;

    private Action<object?> CancelCallback => field ??= entry => Cancel((LinkedListNode<AdmissionWaiter>)entry!);

    /// <summary>Returns the largest window for a node with the given <c>MemoryBytesMax</c>. It fits into the node's unwritten entries.</summary>
    public static long WindowBytesMaxFor(long memoryBytesMax) => Math.Max(memoryBytesMax / 16, (memoryBytesMax / 8) - (4 * 1024 * 1024));

    public static int OverheadBytesOf(bool isApplicationCommand) => isApplicationCommand ? ApplicationCommandOverheadBytes : OverheadBytes;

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
            ObservedLoad load = LoadAt(now);
            _window.Observe(load);
            return WaitingCount > 0 || _isDispatching || !HasRoom ? null : CreateTicket(CountedBytesOf(payloadBytes), now, now, load);
        }
    }

    /// <summary>Waits until a write is admitted.</summary>
    /// <exception cref="RaftKvException">The write could not finish in time, or the waiters have used up their memory.</exception>
    public ValueTask<AdmissionTicket> EnterAsync(in AdmissionRequest request, CancellationToken cancellationToken) =>
        WaitAsync(_waiters, request, time.GetTimestamp(), cancellationToken);

    /// <summary>Waits until a write with unknown keys is admitted. It neither overtakes nor is overtaken.</summary>
    public ValueTask<AdmissionTicket> EnterAsync(long payloadBytes, AdmissionKind kind, CancellationToken cancellationToken) =>
        EnterAsync(new AdmissionRequest(payloadBytes, kind, Keys: default, cancellationToken), cancellationToken);

    /// <summary>Takes an admitted write out of its window, and counts it as a waiter until the result is disposed of.</summary>
    /// <exception cref="RaftKvException">The waiters have used up their memory.</exception>
    public HeldWrite Hold(AdmissionTicket ticket, long payloadBytes, AdmissionKind kind)
    {
        if (Volatile.Read(ref _waitingBytes) + CountedBytesOf(payloadBytes) > LimitFor(kind, WaitingBytesMax))
            throw CreateMemoryRefusal();
        AddHeld(1, payloadBytes);
        ticket.LeaveWindow();
        return new HeldWrite(this, payloadBytes, kind, ticket.StartedAt);
    }

    /// <summary>Counts a write as in flight beyond the end of its call, because it still occupies a link. Only for a member.</summary>
    public TimedOutWrite KeepTimedOut(in AdmissionSample write)
    {
        // A write that was sent late also times out on a link that is merely long.
        bool showsCongestion = time.GetElapsedTime(_createdAt, Now) - write.AdmittedAt >= timeout / 2;
        using (Uninterruptible.Enter(_lock))
            AddTimedOut(1, write, showsCongestion);
        return new TimedOutWrite(this, write, showsCongestion);
    }

    /// <summary>Completes in place when the current waiters have left, before any later waiter continues.</summary>
    public async ValueTask WaitForEarlierWaitersAsync(CancellationToken cancellationToken)
    {
        if (WaitingCount > 0 || Volatile.Read(ref _isDispatching))
            (await EnterAsync(0, AdmissionKind.Marker, cancellationToken).InPlace()).Dispose();
    }

    /// <summary>Waits for a limited time until the current waiters have left, so that an orderly stop still sends them.</summary>
    public async Task DrainAsync(TimeSpan duration)
    {
        if (duration <= TimeSpan.Zero || (Volatile.Read(ref _heldCount) == 0 && WaitingCount == 0 && !Volatile.Read(ref _isDispatching)))
            return;
        using CancellationTokenSource limit = new(duration, time);
        try
        {
            await WaitForEarlierWaitersAsync(limit.Token).InPlace();
            while (Volatile.Read(ref _heldCount) > 0 && !_isStopped && FindOutage?.Invoke() is null)
                await InPlaceTask.Delay(DrainPollInterval, time).OrCanceled(limit.Token).InPlace();
            await WaitForEarlierWaitersAsync(limit.Token).InPlace();
        }
        catch (OperationCanceledException)
        {
            // The stop fails the remaining waiters.
        }
    }

    /// <summary>Counts a refused write, and creates its error.</summary>
    public RaftKvException Refuse(string reason) => FindOutage?.Invoke() is { } outage ? reporter.Refuse(outage) : reporter.Refuse(reason);

    /// <summary>Admits all writes from now on. Call it when the owner has stopped, so that each fails with the owner's reason.</summary>
    public void Stop()
    {
        Volatile.Write(ref _isStopped, true);
        StartDispatching();
    }

    /// <summary>Frees a ticket's part of the window. Only the ticket calls this.</summary>
    public void Leave(AdmissionTicket ticket, bool hasEnded)
    {
        long now = Now;
        using (Uninterruptible.Enter(_lock))
        {
            if (ticket.WindowEpoch == _windowEpoch)
            {
                ticket.WindowEpoch = null;
                _inFlightBytes -= ticket.Sample.Bytes;
                _inFlightCount--;
                if (hasEnded)
                    OnEnded(ticket, now);
            }
            if (hasEnded && !ticket.IsShared && _freeTickets.Count < FreeTicketsMax)
                _freeTickets.Push(ticket);
            if (WaitingCount == 0 || _isDispatching || !HasRoom)
                return;
        }
        StartDispatching();
    }

    private static long LimitFor(AdmissionKind kind, long limit) => kind == AdmissionKind.Release ? limit + (limit / 4) : limit;

    private long CountedBytesOf(long payloadBytes) => payloadBytes + OverheadBytesOf(RunsApplicationCommands);

    private RaftKvException CreateMemoryRefusal() => Refuse($"Waiting writes have reached their memory limit of {WaitingBytesMax} bytes.");

    private bool IsLastingBacklog(long now) =>
        WaitingCount > 0 && time.GetElapsedTime(_backlogStartedAt, now) >= (timeout < LastingBacklogMin ? timeout : LastingBacklogMin);

    private ObservedLoad LoadAt(long now) => new(time.GetElapsedTime(_createdAt, now), _inFlightBytes, GetClusterBytes?.Invoke() ?? 0)
    {
        IsLinkCongested = IsLinkCongested?.Invoke() == true,
        HasTimedOutWrites = _timedOutCount > 0,
    };

    private AdmissionTicket CreateTicket(long bytes, long startedAt, long now, in ObservedLoad load)
    {
        if (HasRoom)
            _filledWindowBytes = _window.Bytes;
        _inFlightBytes += bytes;
        _inFlightCount++;
        AdmissionTicket ticket = _freeTickets.TryPop(out AdmissionTicket? freeTicket) ? freeTicket : new AdmissionTicket(this);
        TimeSpan wait = time.GetElapsedTime(startedAt, now);
        ticket.Reset(startedAt, _windowEpoch, _window.OnAdmitted(bytes, load with { InFlightBytes = _inFlightBytes }, wait));
        LostWrites?.OnAdmitted(ticket.Sample);
        return ticket;
    }

    private void OnEnded(AdmissionTicket ticket, long now)
    {
        AdmissionSample write = ticket.Sample;
        ObservedLoad load = LoadAt(now);
        if (!ticket.HasResponse)
            _window.OnFailed(write, load, IsLastingBacklog(now));
        else if (LostWrites?.OnResponse(write, AverageBytesInFlight, load.Now) == true)
            (_windowEpoch, _inFlightBytes, _inFlightCount) = (_windowEpoch + 1, 0, 0);
        else
            _window.OnCompleted(write, load, IsLastingBacklog(now));
    }

    private void AddTimedOut(int count, in AdmissionSample write, bool showsCongestion)
    {
        _inFlightBytes += count * write.Bytes;
        _inFlightCount += count;
        _timedOutCount += showsCongestion ? count : 0;
    }

    private void LeaveTimedOut(in AdmissionSample write, bool showsCongestion, bool isApplied)
    {
        long now = Now;
        using (Uninterruptible.Enter(_lock))
        {
            AddTimedOut(-1, write, showsCongestion);
            if (isApplied)
                _window.OnAppliedLate(write, time.GetElapsedTime(_createdAt, now));
        }
        StartDispatching();
    }

    private void AddHeld(int count, long payloadBytes)
    {
        using (Uninterruptible.Enter(_lock))
        {
            _heldCount += count;
            _waitingBytes += count * CountedBytesOf(payloadBytes);
            reporter.AddWaiting(count);
        }
    }

    private ValueTask<AdmissionTicket> WaitAsync(
        LinkedList<AdmissionWaiter> list, in AdmissionRequest request, long startedAt, CancellationToken cancellationToken)
    {
        AdmissionWaiter waiter = new(request, CountedBytesOf(request.PayloadBytes), cancellationToken) { StartedAt = startedAt };
        LinkedListNode<AdmissionWaiter> entry = new(waiter);
        waiter.Registration = cancellationToken.UnsafeRegister(CancelCallback, entry);
        if (!TryAdd(list, entry))
            waiter.Refuse(CreateMemoryRefusal());
        else if (cancellationToken.IsCancellationRequested)
            Cancel(entry);
        return waiter.Task;
    }

    private bool TryAdd(LinkedList<AdmissionWaiter> list, LinkedListNode<AdmissionWaiter> entry)
    {
        using (Uninterruptible.Enter(_lock))
        {
            bool needsMemory = list == _waiters && entry.Value.Kind != AdmissionKind.Marker;
            if (needsMemory && _waitingBytes + entry.Value.Bytes > LimitFor(entry.Value.Kind, WaitingBytesMax))
                return false;
            if (WaitingCount == 0)
            {
                _backlogStartedAt = _timerRanAt = Now;
                _timer = CreateTimer();
            }
            list.AddLast(entry);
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
        return time.CreateTimer(static queue => ((AdmissionQueue)queue!).OnTimer(), this, interval, interval);
    }

    private void OnTimer()
    {
        using (Uninterruptible.Enter(_lock))
        {
            long now = Now;
            SkipPause(now);
            _timerRanAt = now;
        }
        StartDispatching();
    }

    private void SkipPause(long now)
    {
        if (!IgnoresPauses || time.GetElapsedTime(_timerRanAt, now) < ProcessPauseMin)
            return;
        long pause = now - _timerRanAt;
        foreach (AdmissionWaiter waiter in _resumedWaiters.Concat(_waiters))
            waiter.StartedAt = Math.Min(now, waiter.StartedAt + pause);
        _backlogStartedAt += pause;
        _timerRanAt = now;
    }

    private AdmissionWaiter Remove(LinkedListNode<AdmissionWaiter> entry)
    {
        _order.OnLeaving(entry);
        entry.List!.Remove(entry);
        _waitingBytes -= entry.Value.Bytes;
        reporter.AddWaiting(-1);
        if (WaitingCount == 0)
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
            isLastingBacklog = IsLastingBacklog(now);
            _order.OnCanceled(Remove(entry), now);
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
            if (_isDispatching || WaitingCount == 0)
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
            SkipPause(now);
            ObservedLoad load = LoadAt(now);
            _window.Observe(load);
            LinkedListNode<AdmissionWaiter>? next = ChooseNext(now, load);
            _isDispatching = next is not null;
            return next is null ? null : (Remove(next), CreateTicket(next.Value.Bytes, next.Value.StartedAt, now, load));
        }
    }

    private LinkedListNode<AdmissionWaiter>? ChooseNext(long now, in ObservedLoad load)
    {
        // Overload has not delayed a resumed write, so it is sent even if it is late.
        if (HasRoom && _resumedWaiters.First is { } resumed)
            return resumed;
        if ((RefuseLateWaiters(_resumedWaiters, now) ?? RefuseLateWaiters(_waiters, now)) is { } late)
            return late;
        if (_resumedWaiters.Count == 0 && _waiters.First is { Value.Kind: AdmissionKind.Marker } marker)
            return marker;
        if (_waiters.First is not { } oldest)
            return null;
        if (HasRoom)
            return _order.ChooseNext(_waiters, IsLastingBacklog(now), WaitMax, now);
        long writeBytes = Math.Max(oldest.Value.Bytes, AverageBytesInFlight);
        return LostWrites?.IsProbeDue(writeBytes, _window.LowestLatency, load.Now) == true ? oldest : null;
    }

    // Stops at a late waiter that may exceed the window, and returns it.
    private LinkedListNode<AdmissionWaiter>? RefuseLateWaiters(LinkedList<AdmissionWaiter> list, long now)
    {
        while (list.First is { } oldest && time.GetElapsedTime(oldest.Value.StartedAt, now) > WaitMax && !_isStopped)
        {
            if (oldest.Value.Kind == AdmissionKind.Marker)
                return oldest;
            // The count is for large writes, of which one can exceed the window by more than a quarter.
            if (oldest.Value is { Kind: AdmissionKind.Release, Bytes: <= ReleaseBytesMax }
                && (_inFlightBytes < LimitFor(oldest.Value.Kind, Math.Max(_window.Bytes, _filledWindowBytes))
                    || _inFlightCount < ReleasesInFlightMin))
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
            RaftKvException reason = Refuse("Too many writes are pending for this one to finish in time.");
            reporter.AddWaiting(-1);
            waiter.Refuse(reason);
        }
    }

    /// <summary>An admitted write that waits for something else; see <see cref="Hold"/>.</summary>
    internal readonly struct HeldWrite(AdmissionQueue queue, long payloadBytes, AdmissionKind kind, long startedAt) : IDisposable
    {
        /// <summary>Admits the write again, with its original deadline, and ahead of the writes that were never admitted.</summary>
        public ValueTask<AdmissionTicket> ResumeAsync(CancellationToken token) =>
            queue.WaitAsync(queue._resumedWaiters, new AdmissionRequest(payloadBytes, kind, Keys: default, token), startedAt, token);

        public void Dispose() => queue.AddHeld(-1, payloadBytes);
    }

    /// <summary>A write that still counts after its call has timed out; see <see cref="KeepTimedOut"/>.</summary>
    internal readonly struct TimedOutWrite(AdmissionQueue queue, AdmissionSample write, bool showsCongestion)
    {
        /// <summary>Frees its part of the window. Call it once.</summary>
        public void Leave(bool isApplied) => queue.LeaveTimedOut(write, showsCongestion, isApplied);
    }
}
