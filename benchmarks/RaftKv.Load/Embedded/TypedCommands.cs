using System.Text.Json.Serialization;
using RaftKv.Node;
using RaftKv.Objects;

namespace RaftKv.Load.Embedded;

/// <summary>
/// Transfers of a bank on three members in this process, called on the leader: as commands of a replicated object, as raw proposals of the same
/// bytes to members that only count them, and with DotNext.Net.Cluster, whose members read and apply the same JSON.
/// </summary>
/// <remarks>
/// RaftKv answers when a majority has flushed the command. DotNext's log says that it flushes entries before their commit returns, and has no
/// setting against that. Whether its followers have flushed when they acknowledge is not checked here.
/// </remarks>
internal sealed partial class TypedCommands : IMeasurement
{
    private const int DotNextSecondsMax = 10;

    private static readonly Transfer[] Transfers =
        [.. Enumerable.Range(0, 1000).Select(number => new Transfer($"account{number}", $"account{(number * 7) % 1000}", 25))];

    public string Name => "objects";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Readings own = new("objects"), raw = new("raw proposals"), peer = new("DotNext");
        await using (StoreCluster cluster = await StoreCluster.StartAsync(Path.Combine(directory, "objects")))
        {
            ReplicatedObject<Bank>[] replicas = [.. cluster.Stores.Select(store => store.OpenObject<Bank, BankJson>("bank"))];
            ReplicatedObject<Bank> bank = replicas[cluster.Stores.IndexOf(cluster.Leader)];
            await MeasureAsync(own, caller => bank.ExecuteAsync(TransferOf(caller)));
            long[] applied = await Task.WhenAll(replicas.Select(replica => replica.QueryAsync(state => state.Transfers).AsTask()));
            if (applied.Distinct().Count() != 1)
                return [Figure.Failure("typed commands", "the replicas differ")];
        }
        await using (LoadCluster nodes = await LoadCluster.StartAsync(3, Path.Combine(directory, "nodes")))
        {
            RaftNode leader = nodes.Leader;
            byte[] bytes = Write(Transfers[^1]);
            await MeasureAsync(raw, _ => leader.ProposeAsync(bytes));
        }
        await MeasureDotNextAsync(options, directory, peer);
        return own.Beside(raw, peer);

        async Task MeasureAsync<T>(Readings readings, Func<int, ValueTask<T>> request)
        {
            bool isWarm = false;
            foreach (int callers in options.ClientsOr(1000, 100, 1))
            {
                for (int run = 0; run < options.Runs; run++, isWarm = true)
                    Add(readings, callers, await ClosedLoop.RunAsync(callers, options.Seconds, request, isWarm));
            }
        }
    }

    // DotNext's memory mappings grow with its log, and at Linux's limit of 65,530 the process dies with "Out of memory". So each run has a new
    // cluster and a limited length.
    private static async Task MeasureDotNextAsync(LoadOptions options, string directory, Readings readings)
    {
        foreach ((int run, int callers) in options.ClientsOr(1000, 100, 1).SelectMany(callers => Enumerable.Repeat(callers, options.Runs)).Index())
        {
            await using DotNextCluster cluster = await DotNextCluster.StartAsync(Path.Combine(directory, $"dotnext{run}"), NewReplica);
            Add(
                readings, callers,
                await ClosedLoop.RunAsync(
                    callers, Math.Min(options.Seconds, DotNextSecondsMax), caller => cluster.ReplicateAsync(Write(TransferOf(caller))),
                    isWarm: run > 0));
        }
    }

    private static void Add(Readings readings, int callers, Sample sample) => readings.Add(
        $"typed commands, flushed, {callers:N0} {(callers == 1 ? "caller" : "callers")}", sample.PerSecond, "/s", Target.RatioAtLeast(0.5));

    private static Transfer TransferOf(int caller) => Transfers[caller % Transfers.Length];

    private static byte[] Write(Transfer transfer) =>
        System.Text.Json.JsonSerializer.SerializeToUtf8Bytes(transfer, BankJson.Default.Transfer);

    private static Action<byte[]> NewReplica()
    {
        Bank bank = new();
        return bytes => System.Text.Json.JsonSerializer.Deserialize(bytes, BankJson.Default.Transfer)!.Apply(bank);
    }

    internal sealed class Bank
    {
        public Dictionary<string, long> Accounts { get; set; } = [];

        public long Transfers { get; set; }
    }

    internal sealed record Transfer(string From, string To, long Amount) : ICommand<Bank, long>
    {
        public long Apply(Bank state)
        {
            state.Transfers++;
            state.Accounts[From] = state.Accounts.GetValueOrDefault(From) - Amount;
            return state.Accounts[To] = state.Accounts.GetValueOrDefault(To) + Amount;
        }
    }

    [JsonSerializable(typeof(Bank)), JsonSerializable(typeof(Transfer))]
    internal sealed partial class BankJson : JsonSerializerContext;
}
