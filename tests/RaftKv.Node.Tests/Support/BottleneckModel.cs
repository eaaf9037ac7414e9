using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Node.Limits;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Support;

/// <summary>A cluster reduced to one link, a latency and a group commit, in virtual time.</summary>
internal sealed class BottleneckModel() : SimulatedScheduler(new SplittableRandom(1))
{
    public const double TimeoutSeconds = 5;

    private readonly PriorityQueue<Action, (double Seconds, long Order)> _events = new();
    private long _eventCount;
    private double _linkFreeAt;
    private double _lastFlushEndsAt;

    public double Seconds { get; private set; }

    public double BytesPerSecond { get; set; } = 1e9;

    public double LatencySeconds { get; set; } = 0.002;

    public double FlushSeconds { get; set; }

    /// <summary>The longest time that anything has waited for the link.</summary>
    public double LinkDelaySecondsMax { get; private set; }

    public List<Call> Calls { get; } = [];

    public override long GetTimestamp() => (long)(Seconds * TimestampFrequency);

    public AdmissionQueue AddWriter(long waitingBytesMax = 1L << 40, bool isLeader = true, bool runsApplicationCommands = false) =>
        new(this, TimeSpan.FromSeconds(TimeoutSeconds), 28 << 20, new OverloadReporter(NullLogger.Instance, this, static () => "Node 1"))
        {
            RunsApplicationCommands = runsApplicationCommands,
            WaitingBytesMax = waitingBytesMax,
            GetActivity = () => new ClusterActivity(IsIdle: _linkFreeAt <= Seconds, isLeader, LastLogIndex: 0),
        };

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
            using AdmissionTicket ticket = writer.TryEnter(bytes) ?? await writer.EnterAsync(bytes, kind, impatience?.Token ?? default).InPlace();
            call.SentAs = _eventCount;
            await WaitUntilAsync(Transmit(bytes) + LatencySeconds).InPlace();
            await WaitUntilAsync(Flush()).InPlace();
            // The commit index reaches a follower behind the entries that were sent meanwhile.
            await WaitUntilAsync(writer.GetActivity!().IsLeader ? Seconds : Transmit(0)).InPlace();
            ticket.HasResponse = true;
            call.IsUseful = Seconds - call.StartedAt < (patience > 0 ? patience : TimeoutSeconds);
        }
        catch (Exception failure) when (failure is RaftKvException or OperationCanceledException)
        {
            call.Failure = failure;
        }
        call.EndedAt = Seconds;
        return call;
    }

    protected override void ScheduleAfter(TimeSpan delay, Action work) => At(Seconds + delay.TotalSeconds, work);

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

        public double EndedAt { get; set; }

        /// <summary>Whether the result arrived while the caller was waiting.</summary>
        public bool IsUseful { get; set; }

        public Exception? Failure { get; set; }
    }
}
