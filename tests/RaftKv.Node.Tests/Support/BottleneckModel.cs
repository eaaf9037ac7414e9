using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Support;

/// <summary>A cluster reduced to one link, a latency and a group commit, in virtual time.</summary>
internal sealed class BottleneckModel() : SimulatedScheduler(new SplittableRandom(1))
{
    public const double TimeoutSeconds = 5;

    private readonly PriorityQueue<Action, (double Seconds, long Order)> _events = new();
    private readonly AppliedBytesCounter _appliedBytes = new();
    private readonly Dictionary<AdmissionQueue, long> _bytesSeenByClient = [];
    private long _eventCount;
    private double _linkFreeAt;
    private double _lastFlushEndsAt;

    public double RequestTimeoutSeconds { get; init; } = TimeoutSeconds;

    public double Seconds { get; private set; }

    public double BytesPerSecond { get; set; } = 1e9;

    public double LatencySeconds { get; set; } = 0.002;

    public double FlushSeconds { get; set; }

    /// <summary>Whether a write leaves its window at its deadline, although the link still carries it.</summary>
    public bool HasTimeouts { get; init; }

    /// <summary>The longest time that anything has waited for the link.</summary>
    public double LinkDelaySecondsMax { get; private set; }

    public List<Call> Calls { get; } = [];

    public override long GetTimestamp() => (long)(Seconds * TimestampFrequency);

    public AdmissionQueue AddWriter(long waitingBytesMax = 1L << 40, bool isLeader = true, bool runsApplicationCommands = false)
    {
        OverloadReporter reporter = new(NullLogger.Instance, this, static () => "Node 1");
        return new(this, TimeSpan.FromSeconds(RequestTimeoutSeconds), 28 << 20, reporter)
        {
            RunsApplicationCommands = runsApplicationCommands,
            WaitingBytesMax = waitingBytesMax,
            GetClusterBytes = _appliedBytes.Read,
            IsLeader = () => isLeader,
        };
    }

    /// <summary>Adds a writer that learns of the cluster's progress only from its own responses.</summary>
    public AdmissionQueue AddClient()
    {
        OverloadReporter reporter = new(NullLogger.Instance, this, static () => "The client");
        AdmissionQueue? client = null;
        return client = new(this, TimeSpan.FromSeconds(RequestTimeoutSeconds), 28 << 20, reporter)
        {
            GetClusterBytes = () => _bytesSeenByClient.GetValueOrDefault(client!),
            LostWrites = new LostWriteDetector(),
        };
    }

    public void At(double seconds, Action work) => _events.Enqueue(work, (seconds, _eventCount++));

    public void Run()
    {
        while (_events.TryDequeue(out Action? work, out (double Seconds, long) due))
        {
            Seconds = due.Seconds;
            Assert.InRange(Seconds, 0, 1000);
            work();
        }
    }

    public void Flood(AdmissionQueue writer, int bytes, double perSecond, double from, double until, double patience = 0)
    {
        for (double at = from; at < until; at += 1 / perSecond)
            At(at, () => _ = WriteAsync(writer, bytes, patience: patience));
    }

    public async Task<Call> WriteAsync(AdmissionQueue writer, int bytes, AdmissionKind kind = AdmissionKind.Ordinary, double patience = 0)
    {
        Call call = new(writer, Seconds);
        Calls.Add(call);
        using CancellationTokenSource? impatience = patience > 0 ? new(TimeSpan.FromSeconds(patience), this) : null;
        try
        {
            AdmissionRequest request = new(bytes, kind, new LazyWriteKeys(call, static _ => new WriteKeys()), impatience?.Token ?? default);
            using AdmissionTicket ticket = writer.TryEnter(bytes) ?? await writer.EnterAsync(request, request.CallerToken).InPlace();
            (call.SentAs, call.SentAt) = (_eventCount, Seconds);
            Task commit = CommitAsync(writer, bytes);
            await (HasTimeouts ? InPlaceTask.WhenAny(commit, WaitUntilAsync(call.StartedAt + RequestTimeoutSeconds)) : commit).InPlace();
            ticket.HasResponse = commit.IsCompleted;
            if (ticket.HasResponse)
                _bytesSeenByClient[writer] = _appliedBytes.Read();
            call.IsUseful = ticket.HasResponse && Seconds - call.StartedAt < (patience > 0 ? patience : RequestTimeoutSeconds);
        }
        catch (Exception failure) when (failure is RaftKvException or OperationCanceledException)
        {
            call.Failure = failure;
        }
        call.EndedAt = Seconds;
        return call;
    }

    protected override void ScheduleAfter(TimeSpan delay, Action work) => At(Seconds + delay.TotalSeconds, work);

    private async Task CommitAsync(AdmissionQueue writer, int bytes)
    {
        await WaitUntilAsync(Transmit(bytes) + LatencySeconds).InPlace();
        await WaitUntilAsync(Flush()).InPlace();
        _appliedBytes.Add(1, bytes, writer.RunsApplicationCommands);
        // The commit index reaches a follower behind the entries that were sent meanwhile.
        await WaitUntilAsync(writer.IsLeader?.Invoke() == false ? Transmit(0) : Seconds).InPlace();
    }

    private double Transmit(int bytes)
    {
        LinkDelaySecondsMax = Math.Max(LinkDelaySecondsMax, _linkFreeAt - Seconds);
        return _linkFreeAt = Math.Max(_linkFreeAt, Seconds) + (bytes / BytesPerSecond);
    }

    private double Flush() =>
        Seconds < _lastFlushEndsAt - FlushSeconds ? _lastFlushEndsAt : _lastFlushEndsAt = Math.Max(Seconds, _lastFlushEndsAt) + FlushSeconds;

    private Task WaitUntilAsync(double seconds)
    {
        TaskCompletionSource arrival = new();
        At(seconds, arrival.SetResult);
        return arrival.Task;
    }

    internal sealed record Call(AdmissionQueue Writer, double StartedAt)
    {
        /// <summary>Orders the calls that were sent.</summary>
        public long? SentAs { get; set; }

        public double SentAt { get; set; }

        public double EndedAt { get; set; }

        /// <summary>Whether the result arrived while the caller was waiting.</summary>
        public bool IsUseful { get; set; }

        public Exception? Failure { get; set; }
    }
}
