using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>Three applications that host a custom state machine.</summary>
[Long]
public sealed class NodeClusterTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_state_survives_a_rolling_restart_and_a_restore_to_three_voters(bool usesHttpPort)
    {
        using MemoryStream backup = new();
        await using (TallyCluster cluster = new(usesHttpPort))
        {
            await cluster.StartAllAsync();
            for (int index = 0; index < 3; index++)
            {
                await cluster.StopAsync(index);
                await cluster[(index + 1) % 3].GetTally().ProposeAsync(Tally.Add(10));
                await cluster.StartAsync(index);
                await cluster.WaitForVotersAsync();
            }
            await (await cluster[2].GetTally().GetNodeAsync()).BackupAsync(backup);
        }

        await using TallyCluster restored = new(usesHttpPort);
        await restored.StartAllAsync(backup.ToArray());
        await restored.StopAsync(0);
        await restored[1].GetTally().ProposeAsync(Tally.Add(1));

        foreach (IHost replica in restored.Replicas)
            Assert.Equal(31, await replica.ReadTotalAsync());
    }

    [Fact]
    public async Task A_node_and_a_store_share_one_HTTP_port()
    {
        await using TallyCluster cluster = new(usesHttpPort: true) { AddFeatures = static node => node.Services.AddRaftKv().UseHttpPort() };
        await cluster.StartAllAsync();

        await cluster[0].GetTally().ProposeAsync(Tally.Add(7));
        await cluster[1].Services.GetRequiredService<KeyValueStore>().PutAsync("k", "v");

        foreach (IHost replica in cluster.Replicas)
        {
            Assert.Equal(7, await replica.ReadTotalAsync());
            Assert.Equal("v", (await replica.Services.GetRequiredService<KeyValueStore>().GetAsync("k"))!.ValueText);
        }
    }

    [Fact]
    public async Task A_transfer_moves_the_job_and_the_fence_rejects_the_command_of_the_old_job()
    {
        ConcurrentQueue<(HostedNode<Tally> Tally, Term Term, CancellationToken Token)> runs = [];
        await using TallyCluster cluster = new(usesHttpPort: false)
        {
            AddFeatures = node => node.AddLeaderJob((services, term, token) =>
            {
                runs.Enqueue((services.GetRequiredService<HostedNode<Tally>>(), term, token));
                return Task.CompletedTask;
            }),
        };
        await cluster.StartAllAsync();
        await Until.True(() => !runs.IsEmpty, "the job runs");
        (HostedNode<Tally> oldLeader, Term oldTerm, CancellationToken oldToken) = runs.First();
        RaftNode oldNode = await oldLeader.GetNodeAsync();

        // On a loaded machine, an election may have moved the leadership already.
        Assert.True(await Record.ExceptionAsync(() => oldNode.TransferLeadershipAsync()) is null or RaftKvException { Error: RaftKvError.NotLeader });
        await Until.True(() => oldToken.IsCancellationRequested && runs.Any(run => run.Term > oldTerm), "the job has moved");
        await oldLeader.ProposeAsync(Tally.Add(1, oldTerm));

        Assert.Equal(0, await cluster[0].ReadTotalAsync());
        Assert.Distinct(runs.Select(static run => run.Term));
    }

    [Fact]
    public async Task A_disputed_state_degrades_the_quorum_check_and_leaves_the_members_ready()
    {
        await using TallyCluster cluster = new(usesHttpPort: false) { CreateMachine = static index => new Tally(factor: index + 1) };
        await cluster.StartAllAsync();

        await cluster[0].GetTally().ProposeAsync(Tally.Add(1));

        await Until.True(
            async () => (await Task.WhenAll(cluster.Replicas.Select(static replica => replica.CheckAsync("quorum"))))
                .Any(static entry => entry.Status == HealthStatus.Degraded && entry.Description!.Contains("states differ", StringComparison.Ordinal)),
            "the leader reports the dispute");
        foreach (IHost replica in cluster.Replicas)
            await replica.WaitUntilHealthyAsync("ready");
    }
}
