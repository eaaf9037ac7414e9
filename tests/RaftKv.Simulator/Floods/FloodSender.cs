using System.Buffers;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Floods;

/// <summary>Makes the calls of one flood, in waves. It overwrites the buffers of each call as soon as the call has returned its task.</summary>
internal sealed class FloodSender(SimulatedApplication app, FloodWorkload workload, Replica replica, Flood flood)
{
    private const int WaveMillis = 50;
    private const int PatienceMillis = 1000;

    // Longer than any error of a simulated clock, so that nothing expires before the final checks.
    private static readonly TimeSpan TimeToLive = TimeSpan.FromDays(10_000);

    private readonly IKeyValueStore _store = flood.IsRemote ? workload.Client : replica.Store;
    private readonly byte[] _value = new byte[flood.ValueBytes];
    private readonly List<FloodCall> _calls = [];
    private LockHandle? _lock;
    private long _leaseId;
    private int _pendingCount;
    private int _dueRetryCount;

    public async Task RunAsync()
    {
        if (flood.Kind == FloodKind.LeasedPut)
            _leaseId = (await _store.Leases.GrantAsync(TimeToLive)).Id;
        if (flood.Kind == FloodKind.GuardedPut)
            _lock = await _store.Locks.AcquireAsync($"~flooded/guard{app.Now}", replica.Aborting);
        int waveCount = 1 + (flood.Millis / WaveMillis);
        for (int wave = 0; wave < waveCount; wave++)
        {
            await replica.DelayAsync(WaveMillis);
            SendWave((flood.Count * (wave + 1) / waveCount) - (flood.Count * wave / waveCount));
        }
        if (await app.TryAsync(replica, ReleaseAsync) && flood.Kind == FloodKind.LeasedPut)
            _calls.ForEach(static call => call.IsReleased = true);
        while (_pendingCount + _dueRetryCount > 0)
        {
            await replica.DelayAsync(WaveMillis);
            SendWave(newCount: 0);
        }
    }

    // CancelAsync would run the callbacks on the thread pool.
    private static void Cancel(CancellationTokenSource source) => source.Cancel();

    private async Task ReleaseAsync()
    {
        if (flood.Kind == FloodKind.LeasedPut)
            await _store.Leases.RevokeAsync(_leaseId);
        else if (_lock is not null && await _lock.ReleaseAsync() == ReleaseOutcome.Released)
            _calls.ForEach(static call => call.IsReleased = true);
    }

    private void SendWave(int newCount)
    {
        int count = newCount + _dueRetryCount;
        _dueRetryCount = 0;
        if (count > 0)
            app.Workload.FailRunOnError(SendWaveAsync(count, newCount));
    }

    // The calls of a wave share one token, so that the callers' own timers do not hide those of the product.
    private async Task SendWaveAsync(int count, int newCount)
    {
        using CancellationTokenSource source = new();
        CancellationToken token = flood.Callers == FloodCallers.Patient ? default : source.Token;
        bool retries = flood is { Callers: FloodCallers.Retrying, Kind: not (FloodKind.LeasedPut or FloodKind.GuardedPut) };
        for (int index = 0; index < count && replica.IsAlive; index++)
            app.Workload.FailRunOnError(CallAndRecordAsync(mayRetry: retries && index < newCount, token));
        if (!token.CanBeCanceled)
            return;
        await replica.DelayAsync(PatienceMillis);
        Cancel(source);
    }

    private async Task CallAndRecordAsync(bool mayRetry, CancellationToken token)
    {
        FloodCall call = workload.Ledger.Begin(flood, replica);
        _calls.Add(call);
        _pendingCount++;
        byte[] key = [.. KeyRange.ToUtf8(FloodWorkload.KeyOf(call.Id))];
        FloodValue.Write(_value, call.Id);
        Task task = CallAsync(call, key, token);
        Array.Clear(_value);
        key[^1] = (byte)'!';
        // Rethrowing thousands of failures would take most of the run's time.
        await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Exception? failure = task.Exception?.InnerException;
        if (task.IsCanceled ? !token.IsCancellationRequested : failure is not (null or RaftKvException or ObjectDisposedException))
            app.Fail($"{call} ended as {task.Status}: {failure}");
        call.IsCanceled = task.IsCanceled;
        call.Failure = failure as RaftKvException;
        call.Outcome = task.IsCompletedSuccessfully ? WriteOutcome.Applied : call.Failure?.Outcome ?? WriteOutcome.Unknown;
        app.MarkExercised(ExercisedFeature.Floods);
        _pendingCount--;
        _dueRetryCount += mayRetry && !task.IsCompletedSuccessfully ? 1 : 0;
    }

    private async Task CallAsync(FloodCall call, byte[] key, CancellationToken token)
    {
        switch (flood.Kind)
        {
            case FloodKind.Put or FloodKind.RemotePut:
                await _store.PutAsync(key, _value, options: null, token);
                break;
            case FloodKind.ExpiringPut:
                await _store.PutAsync(key, _value, new PutOptions { TimeToLive = TimeToLive }, token);
                break;
            case FloodKind.LeasedPut:
                await _store.PutAsync(key, _value, new PutOptions { Lease = _leaseId }, token);
                break;
            case FloodKind.Transaction or FloodKind.RemoteTransaction:
                await _store.TransactAsync(CreateTransaction(key), token);
                break;
            case FloodKind.GuardedPut:
                await _lock!.TransactAsync(CreateTransaction(key), token);
                break;
            case FloodKind.Enqueue or FloodKind.RemoteEnqueue:
                await _store.Queues.EnqueueAsync(FloodWorkload.QueueName, _value, token);
                break;
            case FloodKind.ObjectCommand:
                await workload.ObjectOf(replica).ExecuteAsync(new FloodObject.Append(_value), token);
                break;
            case FloodKind.Proposal:
                await ProposeAsync(key, token);
                break;
            case FloodKind.Grant:
                await _store.Leases.GrantAsync(TimeToLive, FloodWorkload.FirstLeaseId + call.Id, token);
                break;
            default:
                await ReadAsync(call, token);
                break;
        }
    }

    // Most of the value is in the branch that does not run. It loads the links and the log, but the simulated stores stay small.
    private Transaction CreateTransaction(byte[] key) => Transaction.When(Compare.Version(KeyRange.Single(key)).Less(long.MaxValue))
        .Then(Operation.Put(key, _value.AsMemory(0, FloodValue.BytesMin)))
        .Else(Operation.Put(key, _value));

    private async Task ProposeAsync(byte[] key, CancellationToken token)
    {
        byte[] command = CommandCodec.Encode(new OperationCommand(Operation.Nested(CreateTransaction(key)))).ToArray();
        ValueTask<CommandResult> proposal = replica.Node.Requests!.ProposeAsync(command, token);
        Array.Clear(command);
        OperationStatus status = ResultCodec.TryDecode((await proposal).Payload, out StoreResult result);
        app.Require(status == OperationStatus.Done, "The result of a proposal cannot be decoded.");
        StoreProposer.EnsureApplied(result);
    }

    private async Task ReadAsync(FloodCall call, CancellationToken token)
    {
        FloodCall? written = workload.Ledger.Calls.LastOrDefault(static earlier => earlier is
        {
            Outcome: WriteOutcome.Applied, Flood.Kind: FloodKind.Put or FloodKind.Transaction or FloodKind.Proposal or FloodKind.RemotePut,
        });
        string key = FloodWorkload.KeyOf(written?.Id ?? 0);
        bool isFound = flood.Kind == FloodKind.Range
            ? (await _store.RangeAsync(KeyRange.Prefix(key[..^2]), options: null, token)).Items.Any(item => item.KeyText == key)
            : await _store.GetAsync(KeyRange.ToUtf8(key), options: null, token) is not null;
        if (!isFound && written is not null)
            app.Fail($"{call} missed the acknowledged write of {key}.");
    }
}
