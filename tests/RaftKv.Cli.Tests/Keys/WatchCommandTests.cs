using System.Diagnostics;
using RaftKv.Cli.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Cli.Tests.Keys;

/// <summary><c>raftkv watch</c>.</summary>
public sealed class WatchCommandTests
{
    [Theory]
    [InlineData(OperatedCluster.Application)]
    [InlineData(OperatedCluster.Server)]
    [InlineData(OperatedCluster.Etcd, Traits = ["Category", "External"])]
    public async Task A_watch_prints_the_changes_of_a_prefix_as_text_or_JSON_lines(string kind)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(kind);
        await cluster.Store.PutAsync("a/0", "grüße");
        await using RunningWatch text = new(cluster.Variables, "a/");
        await text.PrintsAsync("Watching from revision 3.");

        await cluster.Store.PutAsync("a/1", "two\nlines");
        await cluster.Store.PutAsync("b", "elsewhere");
        await cluster.Store.DeleteAsync(KeyRange.Prefix("a/"));
        await using RunningWatch json = new(cluster.Variables, "a/0", "--from-revision=2", "-o", "json");
        await text.PrintsAsync("delete\ta/1");
        await json.PrintsAsync("delete");

        Assert.Equal(["3\tput\ta/1\ttwo\\x0alines", "5\tdelete\ta/0", "5\tdelete\ta/1"], text.Lines);
        Assert.Equal(
            [
                """{"type":"put","revision":2,"key":"a/0","value":"gr\u00FC\u00DFe","createRevision":2,"modRevision":2,"version":1}""",
                """{"type":"delete","revision":5,"key":"a/0"}""",
            ],
            json.Lines);
        await cluster.Store.CompactAsync(5);
        Assert.Contains("has been compacted", await cluster.RunAsync(1, "watch", "a/", "--from-revision=2"), StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task A_watch_moves_to_another_member_without_a_gap_and_ends_when_no_member_has_a_leader()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { RequestTimeout = TimeSpan.FromSeconds(8) }.StartAsync(3);
        await using RunningWatch watch = new(cluster.Variables, "k");
        await watch.PrintsAsync("Watching from revision 2.");
        string large = new('x', 200_000);
        await cluster.Stores[1].TransactAsync(Transaction.Always([.. Enumerable.Range(1, 4).Select(at => Operation.Put($"k{at}", large))]));

        // The tool was told only of the first member.
        await cluster.Stores[0].DisposeAsync();
        await cluster.Stores[1].PutAsync("k5", "after");
        await watch.PrintsAsync("after");
        await cluster.Stores[1].DisposeAsync();

        Assert.Equal(1, await watch.Ended.WaitAsync(Until.WaitLimit));
        Assert.Equal(["k1", "k2", "k3", "k4", "k5"], watch.Lines.Select(line => line.Split('\t')[2]));
        await watch.PrintsAsync("--from-revision 4");
    }

    [Fact, Long, Slow]
    public async Task A_watch_on_a_member_that_is_cut_off_ends_instead_of_staying_silent()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { RequestTimeout = TimeSpan.FromSeconds(5) }.StartAsync(2);
        await using RunningWatch watch = new(cluster.Variables, "k");
        await watch.PrintsAsync("Watching from revision 2.");

        await cluster.Stores[1].DisposeAsync();

        await watch.PrintsAsync("--from-revision 2");
        Assert.Equal(1, await watch.Ended.WaitAsync(Until.WaitLimit));
    }

    [Fact]
    public async Task Watches_leave_connections_for_other_commands()
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Application);
        List<RunningWatch> watches = [];
        while (watches.Count < 8)
        {
            watches.Add(new RunningWatch(cluster.Variables, "k"));
            await watches[^1].PrintsAsync("Watching");
        }

        Assert.Contains("already serves 8 watches", await cluster.RunAsync(1, "watch", "k"), StringComparison.Ordinal);
        await cluster.RunAsync(0, "put", "k", "v");

        foreach (RunningWatch watch in watches)
        {
            await watch.PrintsAsync("put\tk\tv");
            await watch.DisposeAsync();
        }
    }

    [Fact, Long]
    public async Task A_watch_ends_when_the_reader_of_its_pipe_has_left()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The console of .NET does not report a closed pipe on Windows.");
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(OperatedCluster.Server);
        await cluster.Store.PutAsync("k", "1");
        string[] arguments = ["watch", "k", "--from-revision=1", $"--endpoints={cluster.Variables["RAFTKV_ENDPOINTS"]}"];
        using Process tool = Process.Start(new ProcessStartInfo("dotnet", [Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"), .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        try
        {
            Assert.Equal("2\tput\tk\t1", await tool.StandardOutput.ReadLineAsync().WaitAsync(Until.WaitLimit));

            tool.StandardOutput.Close();
            await cluster.Store.PutAsync("k", "2");

            await tool.WaitForExitAsync().WaitAsync(Until.WaitLimit);
            Assert.Equal(0, tool.ExitCode);
        }
        finally
        {
            tool.Kill();
        }
    }

    private sealed class RunningWatch : IAsyncDisposable
    {
        private readonly ServerLog _output = new();
        private readonly ServerLog _errors = new();
        private readonly CancellationTokenSource _stop = new();

        public RunningWatch(Dictionary<string, string> variables, params string[] arguments) =>
            Ended = CommandLine.RunAsync("raftkv", ["watch", .. arguments], new Surroundings(_output, _errors, variables, _stop.Token));

        public Task<int> Ended { get; }

        public string[] Lines => _output.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries);

        public async Task PrintsAsync(string text)
        {
            bool HasPrinted() => $"{_output}{_errors}".Contains(text, StringComparison.Ordinal);
            await Until.True(() => HasPrinted() || Ended.IsCompleted, $"the watch prints '{text}'");
            Assert.True(HasPrinted(), _errors.ToString());
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await Ended.WaitAsync(Until.WaitLimit);
            _stop.Dispose();
            await _output.DisposeAsync();
            await _errors.DisposeAsync();
        }
    }
}
