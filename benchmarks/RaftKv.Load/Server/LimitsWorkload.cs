using System.Collections.Concurrent;
using System.Diagnostics;
using System.Security.Cryptography;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftKv.Load.Server;

/// <summary>The kinds of load of <see cref="WithinLimits"/>, spread over all members. The history is compacted after each.</summary>
internal sealed class LimitsWorkload(ServerCluster cluster, long valueBytes) : IDisposable
{
    private const int ValueBytesMin = 2_000;
    private const int ValueBytesMax = 50_000;
    private const int NoiseBytes = 16 << 20;
    private const int Writers = 64;
    private const int StalledWatchers = 100;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Turn = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(15);

    // The generated stubs do not know the call. Its messages are dropped unread.
    private static readonly Method<RangeRequest, string> RangeStream = new(
        MethodType.ServerStreaming, "etcdserverpb.KV", "RangeStream",
        Marshallers.Create(static request => request.ToByteArray(), RangeRequest.Parser.ParseFrom), Unread);

    private static readonly Method<SnapshotRequest, string> Snapshot = new(
        MethodType.ServerStreaming, "etcdserverpb.Maintenance", "Snapshot",
        Marshallers.Create(static request => request.ToByteArray(), SnapshotRequest.Parser.ParseFrom), Unread);

    private readonly ApiConnection[] _members = [.. cluster.Members.Select(cluster.Connect)];
    private readonly PutConnection[] _puts = [.. cluster.Members.Select(member => new PutConnection(member.Address, Deadline))];
    private readonly byte[] _noise = RandomNumberGenerator.GetBytes(NoiseBytes + ValueBytesMax);
    private readonly int _keyCount = (int)(valueBytes / ((ValueBytesMin + ValueBytesMax) / 2));
    private long _applied;

    /// <summary>How many calls have failed since the store was filled, by what they were told.</summary>
    public ConcurrentDictionary<string, long> Failures { get; } = new();

    /// <summary>How long each put waited to be sent: for the generator's thread, or for the connection's flow control.</summary>
    public ConcurrentQueue<double> GeneratorMillis { get; } = new();

    /// <summary>How long each put that was sent waited for its response.</summary>
    public ConcurrentQueue<double> ServerMillis { get; } = new();

    private static Marshaller<string> Unread => Marshallers.Create<string>(static (_, _) => throw new NotSupportedException(), static _ => "");

    public async Task FillAsync()
    {
        using CancellationTokenSource timeout = new(WaitLimit);
        await Parallel.ForAsync(0, _keyCount, new ParallelOptions { MaxDegreeOfParallelism = Writers }, async (key, _) =>
        {
            while (!await PutAsync(key))
                await Task.Delay(100, timeout.Token);
        });
        Failures.Clear();
        GeneratorMillis.Clear();
        ServerMillis.Clear();
    }

    public async Task<ulong> TermAsync() => (await _members[0].StatusAsync()).RaftTerm;

    /// <summary>The rate of writers that each wait for their answer.</summary>
    public Task<double> PeakAsync() => RateAsync(() => WriteAsync(Writers, Task.Delay(Turn)));

    /// <summary>The rate of puts that are applied, of those that are sent whether or not earlier ones were answered.</summary>
    public Task<double> BurstAsync(double perSecond) => RateAsync(async () =>
    {
        List<Task> puts = [];
        for (Stopwatch clock = Stopwatch.StartNew(); clock.Elapsed < Turn; await Task.Delay(5))
        {
            for (double due = perSecond * clock.Elapsed.TotalSeconds; puts.Count < due;)
                puts.Add(PutAsync(Random.Shared.Next(_keyCount)));
        }
        await Task.WhenAll(puts);
    });

    /// <summary>Writes beside watchers that do not read, a list of the whole store, and a snapshot.</summary>
    public async Task MixAsync(int round)
    {
        // With the usual window: with a large one they would go on taking changes for long.
        GrpcChannel[] stalled =
            [.. Enumerable.Range(0, StalledWatchers).Select(i => GrpcChannel.ForAddress(cluster.Members[i % _members.Length].Address))];
        foreach (GrpcChannel channel in stalled)
        {
            await new Etcdserverpb.Watch.WatchClient(channel).Watch().RequestStream
                .WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = KeySet.First, RangeEnd = KeySet.End } });
        }
        CallInvoker requested = _members[round % _members.Length].Channel.CreateCallInvoker();
        CallOptions patient = new(deadline: DateTime.UtcNow + WaitLimit);
        await WriteAsync(
            Writers / 8,
            Task.WhenAll(
                Task.Delay(Turn),
                DrainAsync(
                    requested.AsyncServerStreamingCall(RangeStream, null, patient, new RangeRequest { Key = KeySet.First, RangeEnd = KeySet.End })),
                DrainAsync(requested.AsyncServerStreamingCall(Snapshot, null, patient, new SnapshotRequest()))));
        Array.ForEach(stalled, static channel => channel.Dispose());
        await CompactAsync();
    }

    public void Dispose()
    {
        Array.ForEach(_members, static member => member.Dispose());
        Array.ForEach(_puts, static puts => puts.Dispose());
    }

    private async Task<double> RateAsync(Func<Task> load)
    {
        (long before, Stopwatch clock) = (_applied, Stopwatch.StartNew());
        await load();
        double rate = (_applied - before) / clock.Elapsed.TotalSeconds;
        await CompactAsync();
        return rate;
    }

    private Task WriteAsync(int writers, Task until) => Task.WhenAll(Enumerable.Range(0, writers).Select(async _ =>
    {
        while (!until.IsCompleted)
        {
            if (!await PutAsync(Random.Shared.Next(_keyCount)))
                await Task.Delay(10);
        }
    }));

    private async Task<bool> PutAsync(int key)
    {
        int length = Random.Shared.Next(ValueBytesMin, ValueBytesMax);
        ByteString value = UnsafeByteOperations.UnsafeWrap(_noise.AsMemory(Random.Shared.Next(NoiseBytes), length));
        (string outcome, TimeSpan inGenerator, TimeSpan inServer) =
            await _puts[key % _puts.Length].PutAsync(new PutRequest { Key = KeySet.Key(key), Value = value });
        GeneratorMillis.Enqueue(inGenerator.TotalMilliseconds);
        if (outcome != PutConnection.NotSent)
            ServerMillis.Enqueue(inServer.TotalMilliseconds);
        if (outcome == PutConnection.Applied)
            Interlocked.Increment(ref _applied);
        else
            Count(outcome);
        return outcome == PutConnection.Applied;
    }

    private Task DrainAsync(AsyncServerStreamingCall<string> call) => CountAsync("list or snapshot", async () =>
    {
        using (call)
            await call.ResponseStream.ReadAllAsync().LongCountAsync();
    });

    private Task CompactAsync() => CountAsync(
        "compaction",
        async () => await _members[0].Kv.CompactAsync(
            new CompactionRequest { Revision = await _members[0].RevisionAsync() }, deadline: DateTime.UtcNow + Deadline));

    private async Task CountAsync(string what, Func<Task> call)
    {
        try
        {
            await call();
        }
        catch (RpcException failure)
        {
            Count($"{what}: {failure.Status.Detail}");
            foreach (ServerProcess member in cluster.Members)
                Console.Error.WriteLine($"  {member.Address} at {DateTime.UtcNow:T}:\n{member.LastLines}");
        }
    }

    private void Count(string failure) => Failures.AddOrUpdate(failure, 1, static (_, count) => count + 1);
}
