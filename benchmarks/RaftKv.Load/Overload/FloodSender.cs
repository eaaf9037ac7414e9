using System.Diagnostics;
using System.Security.Cryptography;
using RaftKv.Load.Embedded;
using RaftKv.Objects;
using RaftKv.Transactions;

namespace RaftKv.Load.Overload;

/// <summary>Makes the calls of one <see cref="Flood"/>, on keys that no other flood uses.</summary>
internal sealed class FloodSender(IKeyValueStore store, Flood flood)
{
    private const int RangeBytes = 80_000_000;

    private static readonly PutOptions Expiring = new() { TimeToLive = TimeSpan.FromHours(1) };
    private static readonly TypedCommands.Transfer Transfer = new("from", "to", 1);
    private static readonly byte[] Noise = RandomNumberGenerator.GetBytes(4 << 20);

    private readonly string _name = $"flood-{Stopwatch.GetTimestamp():x}";
    private ReplicatedObject<TypedCommands.Bank>? _bank;

    public DocumentWorker Documents => field ??= new(store, $"{_name}-doc/");

    private KeyRange Keys => KeyRange.Prefix($"{_name}/");

    /// <summary>Creates what the calls read or change.</summary>
    public async Task PrepareAsync()
    {
        switch (flood.Kind)
        {
            case CallKind.Delete:
                await FillAsync(flood.Count, valueBytes: 16, keysPerTransaction: 100);
                break;
            case CallKind.Range:
                await FillAsync(RangeBytes / flood.ValueBytes, flood.ValueBytes, keysPerTransaction: 1);
                break;
            case CallKind.Command:
                _bank = ((KeyValueStore)store).OpenObject<TypedCommands.Bank, TypedCommands.BankJson>(_name);
                await CountStoredAsync();
                break;
        }
    }

    public async Task<CallOutcomes> RunAsync()
    {
        Task documents = flood.Cancels ? Documents.RunAsync(flood.Seconds) : Task.CompletedTask;
        CallOutcomes outcomes = new();
        long start = Stopwatch.GetTimestamp();
        int last = -1;
        await (flood switch
        {
            { PerSecond: > 0 } => OpenLoop.RunAsync(flood.PerSecond, flood.Seconds, SendAsync),
            { Workers: > 0 } => Task.WhenAll(Enumerable.Range(0, flood.Workers).Select(_ => WorkAsync())),
            _ => Task.WhenAll(Enumerable.Range(0, flood.Count).Select(SendAsync)),
        });
        await documents;
        return outcomes;

        async Task WorkAsync()
        {
            while (Stopwatch.GetElapsedTime(start).TotalSeconds < flood.Seconds && Interlocked.Increment(ref last) is var next && next < flood.Count)
                await SendAsync(next);
        }

        async Task SendAsync(int number)
        {
            using CancellationTokenSource? timeout = flood.Cancels ? new(TimeSpan.FromSeconds(1)) : null;
            await outcomes.ObserveAsync(() => CallAsync($"{_name}/{number:D7}", timeout?.Token ?? default));
        }
    }

    /// <summary>Returns how many of the writes took effect, whatever their callers saw.</summary>
    public async Task<long> CountStoredAsync() => flood.Kind switch
    {
        CallKind.Range => 0,
        CallKind.Command => await _bank!.QueryAsync(static state => state.Transfers),
        CallKind.Enqueue => (await store.Queues.GetStatusAsync(_name)).Depth,
        CallKind.Delete => flood.Count - await store.CountAsync(Keys),
        _ => await store.CountAsync(Keys),
    };

    private static ReadOnlyMemory<byte> Value(int bytes) => Noise.AsMemory(Random.Shared.Next(Noise.Length - bytes), bytes);

    private Task CallAsync(string key, CancellationToken token) => flood.Kind switch
    {
        CallKind.Put => store.PutAsync(key, Value(flood.ValueBytes), token).AsTask(),
        CallKind.Expiring => store.PutAsync(key, Value(flood.ValueBytes), Expiring, token).AsTask(),
        CallKind.Enqueue => store.Queues.EnqueueAsync(_name, Value(flood.ValueBytes), token).AsTask(),
        CallKind.Transaction => store.TransactAsync(
            Transaction.When(Compare.Version(key).Equal(0)).Then(Operation.Put(key, Value(flood.ValueBytes), options: null)), token).AsTask(),
        CallKind.Delete => store.DeleteAsync(key, token).AsTask(),
        CallKind.Counter => store.Counters.AddAsync(key, 1, token).AsTask(),
        CallKind.Command => _bank!.ExecuteAsync(Transfer, token).AsTask(),
        CallKind.Range => store.RangeAsync(Keys, token).AsTask(),
        _ => throw new UnreachableException(),
    };

    private Task FillAsync(int count, int valueBytes, int keysPerTransaction) => Parallel.ForEachAsync(
        Enumerable.Range(0, count).Chunk(keysPerTransaction), new ParallelOptions { MaxDegreeOfParallelism = 16 },
        async (numbers, token) => await store.TransactAsync(
            Transaction.Always([.. numbers.Select(number => Operation.Put($"{_name}/{number:D7}", Value(valueBytes), options: null))]), token));
}
