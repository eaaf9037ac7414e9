using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Testing;

namespace RaftKv.Hosting.Tests.Outages;

/// <summary>The manual's examples of a leader, a lock and a watch run on three members while the leader changes.</summary>
[Long]
public sealed class ManualExampleTests
{
    private const string Surroundings = """
        using System; using System.Collections.Generic; using System.Linq; using System.Threading; using System.Threading.Tasks;
        using RaftKv; using RaftKv.Coordination; using RaftKv.Hosting; using RaftKv.Transactions; using RaftKv.Watch;

        static class Console
        {
            public static Action<string> WriteLine;
        }
        """;

    private readonly ConcurrentQueue<string> _printed = new();

    [Theory, Slow]
    [InlineData("using/coordination.md", "## Locks")]
    [InlineData("using/coordination.md", "## Fencing")]
    [InlineData("using/coordination.md", "### Read, modify and write under a lock")]
    [InlineData("using/coordination.md", "## Leader election")]
    [InlineData("concepts.md", "## Watches")]
    public async Task An_example_prints_its_documented_output_although_the_leader_changes_after_each_write(string page, string heading)
    {
        string section = ReadFrom(page, heading);
        Assembly example = Compile($"class Example {{ public static async Task Run(IKeyValueStore store) {{ {Block(section, "cs")} }} }}");
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, new FakeTimeProvider(), Until.WaitLimit);
        InterposedMember store = new(cluster.Members[0])
        {
            After = call => call is "Put" or "Transact" ? FailOverAsync(cluster) : Task.CompletedTask,
        };

        await ((Task)example.GetType("Example")!.GetMethod("Run")!.Invoke(null, [store])!).WaitAsync(Until.WaitLimit);

        Assert.Equal(Block(section, "text").Split('\n', StringSplitOptions.RemoveEmptyEntries), _printed);
    }

    [Fact, Slow]
    public async Task The_dispatcher_misses_no_order_between_two_leaders_or_after_a_compaction()
    {
        Type dispatcher = Compile(ReadFrom("using/hosting.md", "class Dispatcher").Split("```")[0]).GetType("Dispatcher")!;
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, new FakeTimeProvider(), Until.WaitLimit);
        int orders = 0;
        foreach (KeyValueStore member in cluster.Members)
        {
            await PutOrderAsync();
            long revision = await PutOrderAsync();
            if (member == cluster.Members[^1])
                await member.CompactAsync(revision);
            ObservedStore store = new(member);
            using LeaderBackgroundService service = (LeaderBackgroundService)Activator.CreateInstance(dispatcher, store)!;
            await service.StartAsync(CancellationToken.None);
            await WaitUntilDispatchedAsync(revision);

            await FailOverAsync(cluster);
            await WaitUntilDispatchedAsync(await PutOrderAsync());
            store.OvertakeWatches();
            await WaitUntilDispatchedAsync(await PutOrderAsync());
            await service.StopAsync(CancellationToken.None);

            async Task<long> PutOrderAsync() => (await member.PutAsync($"orders/{++orders}", "tea")).Revision;

            Task WaitUntilDispatchedAsync(long written) => Until.True(
                async () => long.TryParse((await member.GetAsync("dispatched"))?.ValueText, out long saved) && saved >= written, "it is dispatched");
        }

        Assert.Equal(Enumerable.Range(1, orders).Select(order => $"Dispatching orders/{order}"), _printed);
    }

    [Fact]
    public async Task The_dispatcher_resumes_at_a_checkpoint_that_an_operator_has_moved_back()
    {
        Type dispatcher = Compile(ReadFrom("using/hosting.md", "class Dispatcher").Split("```")[0]).GetType("Dispatcher")!;
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        using LeaderBackgroundService service = (LeaderBackgroundService)Activator.CreateInstance(dispatcher, store)!;
        await service.StartAsync(CancellationToken.None);
        await DispatchAsync("orders/1");

        await store.PutAsync("dispatched", "0");
        await DispatchAsync("orders/2");
        await service.StopAsync(CancellationToken.None);

        Assert.Equal(2, _printed.Count(static line => line == "Dispatching orders/1"));

        async Task DispatchAsync(string key)
        {
            long written = (await store.PutAsync(key, "tea")).Revision;
            await Until.True(
                async () => long.TryParse((await store.GetAsync("dispatched"))?.ValueText, out long saved) && saved >= written, "it is dispatched");
        }
    }

    private static async Task FailOverAsync(MemoryCluster cluster)
    {
        KeyValueStore leader = await cluster.WaitForLeaderAsync();
        cluster.Partition(leader);
        Assert.NotSame(leader, await cluster.WaitForLeaderAsync());
        cluster.Heal();
    }

    private static string ReadFrom(string page, string start) =>
        start + File.ReadAllText(Path.Combine(PackageFeed.Root, "docs", page)).Split(start, 2)[1];

    private static string Block(string section, string language) => section.Split($"```{language}\n")[1].Split("```")[0];

    private Assembly Compile(string code)
    {
        string[] references = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator);
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Example", [CSharpSyntaxTree.ParseText(Surroundings + code)], references.Select(path => MetadataReference.CreateFromFile(path)),
            new(OutputKind.DynamicallyLinkedLibrary));
        using MemoryStream image = new();
        Assert.Empty(compilation.Emit(image).Diagnostics.Where(found => found.Severity == DiagnosticSeverity.Error));
        Assembly assembly = Assembly.Load(image.ToArray());
        assembly.GetType("Console")!.GetField("WriteLine")!.SetValue(null, new Action<string>(_printed.Enqueue));
        return assembly;
    }
}
