using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Released;

/// <summary>An application that hosts its own state machine, backs it up and restores it. It also creates a core for its own loop.</summary>
internal static class NodeUse
{
    public static async Task RunAsync(string directory)
    {
        using MemoryStream backup = new();
        await HostAndBackUpAsync(Path.Combine(directory, "hosted"), backup);

        string restored = Path.Combine(directory, "restored");
        backup.Position = 0;
        ClusterRecovery.Restore(WordCountMachine.Options(restored), backup, static _ => new WordCountMachine());
        await using RaftNode node = await WordCountMachine.StartAsync(restored, new WordCountMachine());
        Console.WriteLine($"restored node: count {await WordCountMachine.CountAsync(node, "job")}");

        RaftOptions options = new() { Self = new NodeId(1), Incarnation = 1, Session = 1 };
        RaftCore core = RaftCore.Create(options, hardState: default, LogPosition.Zero, Configuration.Of(1, 2, 3), entries: [], LogIndex.Zero);
        Console.WriteLine($"own loop: voter {core.Status.Configuration.IsVoter(options.Self)}");
    }

    private static async Task HostAndBackUpAsync(string directory, Stream backup)
    {
        TaskCompletionSource<Term> jobTerm = new(TaskCreationOptions.RunContinuationsAsynchronously);
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { DisableDefaults = true });
        RaftNodeBuilder nodeBuilder = builder.AddRaftNode(static (_, _) => new WordCountMachine(), options =>
        {
            options.DataDirectory = directory;
            options.RequestTimeout = TimeSpan.FromMinutes(1);
        });
        nodeBuilder.AddLeaderJob(async (services, term, token) =>
        {
            await services.GetRequiredService<HostedNode<WordCountMachine>>().ProposeAsync("job"u8.ToArray(), token);
            jobTerm.SetResult(term);
        });
        using IHost host = builder.Build();
        await host.StartAsync();

        HostedNode<WordCountMachine> hosted = host.Services.GetRequiredService<HostedNode<WordCountMachine>>();
        RaftNode node = await hosted.GetNodeAsync();
        LeaderTerm leadership = await node.WaitForLeadershipAsync();
        Console.WriteLine($"leader job: same term {await jobTerm.Task == leadership.Term}, lost {leadership.Lost.IsCancellationRequested}");
        Console.WriteLine($"hosted node {hosted.Options.ClusterId}: {await hosted.ReadAsync(static machine => machine.Describe())}");
        await node.BackupAsync(backup);
        await host.StopAsync();
    }
}
