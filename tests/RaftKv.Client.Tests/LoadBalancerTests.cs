using System.Collections.Concurrent;
using System.Diagnostics;
using RaftKv.Client.Tests.Support;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>Source: docs/using/client.md, "Connect through one address". The client's member fails, and its connection stays open.</summary>
[Long]
public sealed class LoadBalancerTests(ITestOutputHelper output)
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(2);

    [Fact]
    public async Task Calls_and_watches_leave_a_member_that_is_cut_off()
    {
        int[] peerPorts = [TestServer.FreePort(), TestServer.FreePort(), TestServer.FreePort()];
        await using TcpRelay toFirst = new(peerPorts[0]);
        int[] advertised = [toFirst.Port, peerPorts[1], peerPorts[2]];
        string cluster = string.Join(',', advertised.Select((port, at) => $"m{at}=http://127.0.0.1:{port}"));
        TestServer[] servers = await Task.WhenAll(peerPorts.Select((port, at) => TestServer.StartAsync(
            $"--name=m{at}", $"--initial-cluster={cluster}", $"--listen-peer-urls=http://127.0.0.1:{port}",
            $"--initial-advertise-peer-urls=http://127.0.0.1:{advertised[at]}")));
        await using TestServer first = servers[0], second = servers[1], third = servers[2];
        await using TcpRelay balancer = new(first.Port);

        await RequireRecoveryAsync(balancer.Url, () =>
        {
            toFirst.Freeze();
            balancer.Offer(second.Port);
        });
    }

    [Fact]
    public async Task Calls_and_watches_leave_a_frozen_member_behind_a_TCP_balancer()
    {
        await using TestServer server = await TestServer.StartAsync();
        await using TcpRelay member = new(server.Port), balancer = new(member.Port);

        await RequireRecoveryAsync(balancer.Url, () =>
        {
            member.Freeze();
            balancer.Offer(server.Port);
        });
    }

    [Fact, External]
    public async Task Calls_and_watches_leave_a_frozen_member_behind_Traefik()
    {
        await using TestServer server = await TestServer.StartAsync();
        await using TcpRelay first = new(server.Port), second = new(TestServer.FreePort());
        await using ReverseProxy traefik = await ReverseProxy.StartTraefikAsync(first.Port, second.Port);

        await RequireRecoveryAsync(traefik.Url, () =>
        {
            first.Freeze();
            second.Offer(server.Port);
        });
    }

    private async Task RequireRecoveryAsync(string url, Action failMember)
    {
        await using RaftKvClient client = TestClient.Connect(url, static options => options.RequestTimeout = RequestTimeout);
        using CancellationTokenSource stop = new();
        ConcurrentQueue<string> watched = new();
        Task watching = WatchAsync();
        List<(string Value, WriteOutcome Outcome)> writes = [];
        await Until.True(TryWriteAsync, "a write succeeds");
        await Until.True(() => watched.Contains(writes[^1].Value), "the watch runs");

        long failedAt = Stopwatch.GetTimestamp();
        failMember();
        await Until.True(TryWriteAsync, "writes resume");
        output.WriteLine($"Writes resumed after {Stopwatch.GetElapsedTime(failedAt) / RequestTimeout:F1} request timeouts.");
        await Until.True(() => watched.Contains(writes[^1].Value) || watching.IsCompleted, "the watch resumes");
        output.WriteLine($"The watch resumed after {Stopwatch.GetElapsedTime(failedAt) / RequestTimeout:F1} request timeouts.");

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
        Assert.Equal(watched.Distinct(), watched);
        Assert.All(
            writes,
            write => Assert.True(
                write.Outcome == WriteOutcome.Unknown || watched.Contains(write.Value) == (write.Outcome == WriteOutcome.Applied), $"{write}"));

        async Task WatchAsync()
        {
            await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Single("key"), new WatchOptions { FromRevision = 1 }, stop.Token))
            {
                foreach (WatchEvent change in batch.Events)
                    watched.Enqueue(change.Current!.ValueText);
            }
        }

        async Task<bool> TryWriteAsync()
        {
            (string value, WriteOutcome outcome) = ($"{writes.Count}", WriteOutcome.Applied);
            try
            {
                await client.PutAsync("key", value);
            }
            catch (RaftKvException failure)
            {
                outcome = failure.Outcome;
            }
            writes.Add((value, outcome));
            return outcome == WriteOutcome.Applied;
        }
    }
}
