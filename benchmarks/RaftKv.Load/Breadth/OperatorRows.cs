using System.Globalization;
using RaftKv.Client;
using static RaftKv.Load.Breadth.Bench;
using static RaftKv.Load.Breadth.CoordinationRows;
using static RaftKv.Load.Breadth.KeyRows;
using static RaftKv.Load.Breadth.Row;

namespace RaftKv.Load.Breadth;

/// <summary>The rows of administration, the tool and the console.</summary>
internal static class OperatorRows
{
    public static Row[] All { get; } =
    [
        Filled("backup", "a backup of N keys", b =>
            b.Store is RaftKvClient client ? client.Administration.BackupAsync(Stream.Null) : b.Member.BackupAsync(Stream.Null))
            with { IsLinear = true },
        Filled("hash", "the hash of N keys", b => Task.FromResult(b.Member.Hash())) with { Routes = MemberOnly, IsLinear = true },
        Filled("erasure-status", "the status of erasure with N keys", b => b.Member.GetErasureStatusAsync()) with { Routes = MemberOnly },
        Filled("cluster-status", "the members' status with N keys", b => ((RaftKvClient)b.Store).Administration.GetStatusAsync())
            with { Routes = [Route.Client] },

        Tool("get", "one of N keys", 1000, Fill, "get", Key(7)),
        Tool("put", "one of N keys", 1000, Fill, "put", Key(7), "value"),
        Tool("delete", "a key beside N others", 1000, Fill, "delete", "missing", "--yes"),
        Tool("list", "N keys with values", 1000, Fill, "list", Prefix, "--values") with { IsLinear = true },
        Tool("list-json", "N keys with values, as JSON", 1000, Fill, "list", Prefix, "--values", "-o", "json") with { IsLinear = true },
        Tool("list-page", "10 of N keys", 1000, Fill, "list", Prefix, "--limit", "10"),
        new("tool-import", "importing N keys", 1000, [Route.Tool], async b =>
        {
            string file = Path.Combine(b.Folder, "keys.json");
            await b.FillAsync();
            await using (StreamWriter export = new(file))
                await b.RunToolAsync(export, b.Stop, "list", Prefix, "--values", "-o", "json");
            return b.Tool("import", file) with { ResetAsync = () => b.Member.DeleteAsync(Keys).AsTask() };
        }) { IsLinear = true },
        new("tool-watch", "watching N changes", 1000, [Route.Tool], async b =>
        {
            await b.FillAsync();
            return new(async () =>
            {
                using LineWaiter output = new(Key(b.N - 1));
                await b.RunToolAsync(output, output.Seen, "watch", Prefix, "--from-revision", "1");
            });
        }) { IsLinear = true },
        Tool("status", "with N keys", 1000, Fill, "status"),
        Tool("members", "with N keys", 1000, Fill, "member", "list"),
        Tool("doctor", "with N keys", 1000, Fill, "doctor", "--skip-hashes"),
        Tool("queues", "a queue with N scheduled items", 1000, Schedule, "queues", "list", Queue),
        Tool("queue-page", "a page of N scheduled items", 1000, Schedule, "queues", "delayed", Queue),
        Tool("partitions", "N partitions", 100, HostingRows.StartPartitionsAsync, "partitions", "list") with { IsLinear = true },
        Tool("jobs", "N jobs", 10, HostingRows.StartJobsAsync, "jobs", "list") with { IsLinear = true },
        Tool("object", "an object with N entries", 1000, OpenStockAsync, "objects", "show", "stock") with { IsLinear = true },
        Saved("tool-save", "a snapshot of N keys", (b, file) => b.Tool("snapshot", "save", file)),
        Saved("tool-snapshot", "the status of a snapshot of N keys", (b, file) => b.Tool("snapshot", "status", file)),
        Saved("tool-check", "checking a snapshot of N keys", (b, file) => b.Tool("check", "--data-dir", file)),
        Saved("tool-restore", "restoring N keys", (b, file) => new(() =>
            b.Tool("snapshot", "restore", file, "--embedded", "--data-dir", Path.Combine(b.Folder, Path.GetRandomFileName())).RunAsync())),

        Page("status", "the members with N keys", 1000, Fill, "status"),
        Page("keys", "a page of N keys", 1000, Fill, $"keys?prefix={Prefix}"),
        Page("folder", "a folder of N keys", 1000, Fill, $"folder?prefix={Prefix}"),
        Page("search", "a vain search in N keys", 1000, Fill, "keys?find=missing") with { IsLinear = true },
        Page("history", "a page of a key's N versions", 300, b => RepeatAsync(b.N, _ => b.Member.PutAsync("key", Value).AsTask()), "history?key=key"),
        Page("leases", "a page of N leases", 300, HoldLocksAsync, "leases"),
        Page("locks", "a page of N locks", 300, HoldLocksAsync, "locks"),
        Page("partitions", "N partitions", 100, HostingRows.StartPartitionsAsync, "partitions") with { IsLinear = true },
        Page("jobs", "N jobs", 10, HostingRows.StartJobsAsync, "jobs") with { IsLinear = true },
        Page("objects", "the list with an object of N entries", 1000, OpenStockAsync, "objects"),
        Page(
            "queue", "a queue with N scheduled items", 20_000, Schedule, $"queue?name={Queue}", $"queue/items?name={Queue}&state=running",
            $"queue/items?name={Queue}&state=delayed", $"queue/items?name={Queue}&state=dead")
            with { Limit = Limit.Megabytes(30) },
    ];

    private static Task Fill(Bench b) => b.FillAsync();

    private static Task Schedule(Bench b) => EnqueueAsync(b, TimeSpan.FromHours(1));

    private static Row Tool(string name, string what, int size, Func<Bench, Task> prepare, params string[] arguments) =>
        new($"tool-{name}", what, size, [Route.Tool], async b =>
        {
            await prepare(b);
            return b.Tool(arguments);
        });

    private static Row Saved(string name, string what, Func<Bench, string, Call> call) => new(name, what, 1000, [Route.Tool], async b =>
    {
        string file = Path.Combine(b.Folder, "snapshot");
        await b.FillAsync();
        await b.Tool("snapshot", "save", file).RunAsync();
        return call(b, file);
    }) { IsLinear = true };

    private static Row Page(string name, string what, int size, Func<Bench, Task> prepare, params string[] paths) =>
        new($"console-{name}", what, size, [Route.Console], async b =>
        {
            await prepare(b);
            return b.Page(paths);
        });

    /// <summary>Discards lines, and cancels a token at the first that contains a text.</summary>
    private sealed class LineWaiter(string text) : StringWriter(CultureInfo.InvariantCulture)
    {
        private readonly CancellationTokenSource _seen = new();

        public CancellationToken Seen => _seen.Token;

        public override void WriteLine(string? value)
        {
            if (value?.Contains(text, StringComparison.Ordinal) == true)
                _ = _seen.CancelAsync();
        }

        protected override void Dispose(bool disposing)
        {
            _seen.Dispose();
            base.Dispose(disposing);
        }
    }
}
