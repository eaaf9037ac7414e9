using System.Diagnostics;
using RaftKv.Coordination;
using RaftKv.Load.Databases;

namespace RaftKv.Load.Overload;

/// <summary>The work of one replica that a flood must not disturb: three holds, a wait for the next replica's lock, and small calls.</summary>
internal sealed class BackgroundWork(IKeyValueStore store, string row, int process) : IDisposable
{
    public const int HoldCount = 3;

    private const int PauseMillis = 100;

    private static readonly LockOptions Patient = new() { WaitTimeout = Timeout.InfiniteTimeSpan };

    private readonly CancellationTokenSource _stop = new();
    private readonly CallOutcomes _puts = new(), _gets = new(), _waits = new();
    private IAsyncEnumerator<Leadership>? _election;
    private Hold[] _holds = [];
    private Task _running = Task.CompletedTask;
    private long _lockLostAt = long.MaxValue;
    private long _nextLockAcquiredAt = long.MaxValue;

    public async Task AcquireAsync()
    {
        LockHandle own = await store.Locks.AcquireAsync($"{row}-lock{process}");
        own.Lost.Register(() => Volatile.Write(ref _lockLostAt, Stopwatch.GetTimestamp()));
        _election = store.Elections.LeadAsync($"{row}-election{process}", new byte[1]).GetAsyncEnumerator();
        await _election.MoveNextAsync();
        string queue = $"{row}-queue{process}";
        await store.Queues.EnqueueAsync(queue, (ReadOnlyMemory<byte>)new byte[1]);
        _holds = [own, _election.Current, await store.Queues.TakeAsync(queue) ?? throw new InvalidOperationException($"{queue} has no item.")];
    }

    /// <summary>Starts the calls. All replicas must have acquired their holds.</summary>
    public void Start(bool makesSmallCalls)
    {
        string key = $"{row}-small{process}";
        _running = Task.WhenAll(
            _waits.ObserveAsync(WaitForNextLockAsync),
            makesSmallCalls ? RepeatAsync(_puts, () => store.PutAsync(key, "value").AsTask()) : Task.CompletedTask,
            makesSmallCalls ? RepeatAsync(_gets, () => store.GetAsync(key).AsTask()) : Task.CompletedTask);
    }

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    /// <summary>Releases the holds. All replicas must have stopped, so that no waiter acquires a released lock.</summary>
    public async Task<Report> ReleaseAsync()
    {
        long heldUntil = Math.Min(Volatile.Read(ref _lockLostAt), Stopwatch.GetTimestamp());
        int lost = 0;
        foreach (Hold hold in _holds)
        {
            bool wasLost = hold.Lost.IsCancellationRequested;
            if (await hold.ReleaseAsync() == ReleaseOutcome.Lost || wasLost)
                lost++;
        }
        await _election!.DisposeAsync();
        return new Report(lost, heldUntil, _nextLockAcquiredAt, _puts, _gets, _waits);
    }

    public void Dispose() => _stop.Dispose();

    private async Task WaitForNextLockAsync()
    {
        await using LockHandle next = await store.Locks.AcquireAsync($"{row}-lock{(process + 1) % Deployment.Processes}", Patient, _stop.Token);
        _nextLockAcquiredAt = Stopwatch.GetTimestamp();
    }

    private async Task RepeatAsync(CallOutcomes outcomes, Func<Task> call)
    {
        while (!_stop.IsCancellationRequested)
        {
            await outcomes.ObserveAsync(call);
            await Task.Delay(PauseMillis);
        }
    }

    /// <summary>What one replica observed. The timestamps are from <see cref="Stopwatch"/>, which all processes of a machine share.</summary>
    internal sealed record Report(
        int HoldsLost, long LockHeldUntil, long NextLockAcquiredAt, CallOutcomes Puts, CallOutcomes Gets, CallOutcomes Waits);
}
