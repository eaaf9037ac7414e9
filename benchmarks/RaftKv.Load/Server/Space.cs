using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Load.Embedded;

namespace RaftKv.Load.Server;

/// <summary>
/// The bytes in use for each byte of live data, beside etcd: after one put of each key, and after ten more in random order and a compaction. It also
/// takes over a nearly full etcd, and with <c>--release</c> compares its backups with that release.
/// </summary>
internal sealed class Space : IMeasurement
{
    private const int LiveMegabytes = 20;
    private const int Overwrites = 10;
    private const int LargeBytesMin = 1000;
    private const double QuotaShare = 0.9;
    private const int PutsPerTransaction = 125;
    private const int TransactionBytesMax = 1 << 20;

    private static readonly int[] Sizes = [100, 500, 1000, 1500, 2100, 4200, 8300, 100_000];
    private static readonly ClusterSetup Alone = new() { Members = 1, Flags = ["--election-timeout=100", "--heartbeat-interval=10"] };

    public string Name => "space";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        IReadOnlyList<Figure> figures = options.Etcd is { } etcd
            ? await CompareAsync(options, etcd, directory)
            : [Figure.Failure(Name, "etcd is not on the PATH: name it with --etcd")];
        return options.Release is null ? figures : [.. figures, .. await new BackupAgainstRelease().RunAsync(options, directory)];
    }

    private static async Task<IReadOnlyList<Figure>> CompareAsync(LoadOptions options, ServerProgram etcd, string directory)
    {
        List<Figure> figures = [];
        foreach (bool isJson in (bool[])[false, true])
        {
            foreach (int size in options.SizesOr(Sizes))
            {
                Data data = new(LiveMegabytes * 1_000_000 / size, size, isJson);
                Ratios[] ratios = await Task.WhenAll(
                    MeasureAsync(options.RaftKv, Path.Combine(directory, "raftkv"), data), MeasureAsync(etcd, Path.Combine(directory, "etcd"), data));
                figures.AddRange(Evaluate(data, ratios[0], ratios[1]));
                if (!isJson)
                    figures.Add(await TakeOverAsync(etcd, options.RaftKv, directory, data));
            }
        }
        return figures;
    }

    private static Figure[] Evaluate(Data data, Ratios own, Ratios etcd)
    {
        // Small values are not compressed.
        double limit = data.Size < LargeBytesMin ? 1.05 * etcd.Once : data.IsJson ? 0.7 * etcd.Once : Math.Min(1.05 * etcd.Once, 1.25);
        string what = $"space, {(data.IsJson ? "JSON" : "random")} values of {data.Size:N0} B";
        return
        [
            Compare(what, own.Once, etcd.Once, limit),
            new($"{what}, file size", own.File, "") { Peers = [(ServerProgram.EtcdName, etcd.File)] },
            Compare($"{what}, overwritten and compacted", own.Later, etcd.Later, 1.25 * limit),
        ];

        static Figure Compare(string what, double ratio, double peer, double limit) => new(what, ratio, "")
        {
            Peers = [(ServerProgram.EtcdName, peer)],
            Target = $"at most {Figure.Text(limit)}",
            Passes = ratio <= limit,
        };
    }

    private static async Task<Ratios> MeasureAsync(ServerProgram program, string directory, Data data)
    {
        using ServerCluster cluster = await ServerCluster.StartAsync(program, directory, Alone);
        using ApiConnection connection = cluster.Connect();
        await PutAsync(connection, data, times: 1);
        StatusResponse loaded = await SettleAsync(connection);
        // The status omits the space that a file has preallocated.
        long fileBytes = new DirectoryInfo(cluster.DataDirectory(0)).EnumerateFiles("*db", SearchOption.AllDirectories).Max(file => file.Length);
        await PutAsync(connection, data, Overwrites);
        await connection.Kv.CompactAsync(new CompactionRequest { Revision = await connection.RevisionAsync(), Physical = true });
        StatusResponse compacted = await SettleAsync(connection);
        return new(loaded.DbSizeInUse / data.LiveBytes, fileBytes / data.LiveBytes, compacted.DbSizeInUse / data.LiveBytes);
    }

    private static async Task<Figure> TakeOverAsync(ServerProgram etcd, ServerProgram raftKv, string directory, Data data)
    {
        using ServerCluster former = await ServerCluster.StartAsync(etcd, Path.Combine(directory, "etcd"), Alone);
        using ApiConnection filling = former.Connect();
        await PutAsync(filling, data, times: 1);
        long quota = (long)((await SettleAsync(filling)).DbSize / QuotaShare);
        former.Leader.Kill();
        using ServerCluster cluster = await ServerCluster.StartAsync(raftKv, Path.Combine(directory, "raftkv"), Alone with
        {
            Prepare = (_, folder, _) => Directory.Move(former.DataDirectory(0), folder),
            Flags = [.. Alone.Flags, $"--quota-backend-bytes={quota}"],
        });
        using ApiConnection connection = cluster.Connect();
        Figure share = new($"quota used after taking over an etcd at 90%, values of {data.Size:N0} B",
            100.0 * (await connection.StatusAsync()).DbSizeInUse / quota, "%")
        {
            Target = "accepts puts",
        };
        try
        {
            await connection.PutAsync(KeySet.Key(data.Keys), data.Value(new Random(0)));
            return share with { Passes = true };
        }
        catch (RpcException refusal) when (refusal.StatusCode == StatusCode.ResourceExhausted)
        {
            return share with { Passes = false };
        }
    }

    // Puts each key a number of times, all in one random order.
    private static async Task PutAsync(ApiConnection connection, Data data, int times)
    {
        Random random = new(times);
        int[] order = [.. Enumerable.Range(0, times * data.Keys).Select(at => at % data.Keys)];
        random.Shuffle(order);
        int putsMax = Math.Min(PutsPerTransaction, TransactionBytesMax / data.Size);
        for (int at = 0; at < order.Length;)
        {
            // A transaction must not put a key twice.
            TxnRequest request = new();
            for (HashSet<int> keys = []; at < order.Length && keys.Count < putsMax && keys.Add(order[at]); at++)
                request.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = KeySet.Key(order[at]), Value = data.Value(random) } });
            await connection.Kv.TxnAsync(request);
        }
    }

    // etcd counts pages as free only some commits later, and commits every 100 ms if it has changes.
    private static async Task<StatusResponse> SettleAsync(ApiConnection connection)
    {
        for (int round = 0; round < 4; round++)
        {
            await connection.PutAsync(KeySet.End, ByteString.Empty);
            await Task.Delay(TimeSpan.FromMilliseconds(120), TimeProvider.System);
        }
        return await connection.StatusAsync();
    }

    private sealed record Ratios(double Once, double File, double Later);

    private sealed record Data(int Keys, int Size, bool IsJson)
    {
        public double LiveBytes => (double)Keys * (KeySet.Key(0).Length + Size);

        public ByteString Value(Random random) => UnsafeByteOperations.UnsafeWrap(StoreAgainstRelease.Value(random, Size, IsJson));
    }
}
