using Microsoft.AspNetCore.Builder;
using RaftKv.Client;
using RaftKv.Testing;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests;

/// <summary>The first calls of a client with a password.</summary>
[Long]
public sealed class ClientLoginTests
{
    [Fact]
    public async Task The_server_warns_only_of_a_wrong_or_missing_password()
    {
        LineLogger log = new();
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using EtcdPort port = await EtcdPort.OpenAsync(store, log);
        await using RaftKvClient root = Connect(port, "secret");
        await root.Administration.Users.AddAsync("root", "secret");
        await root.Administration.Users.AddRoleAsync("root");
        await root.Administration.Users.GrantRoleAsync("root", "root");
        await root.Administration.Users.EnableAsync();
        Func<RaftKvClient, Task>[] firstCalls =
        [
            async client => await client.PutAsync("key", "1"),
            async client => await client.GetAsync("key"),
            async client => await client.GetAsync("key", new ReadOptions { Serializable = true }),
            async client => await client.WatchAsync(KeyRange.Single("key"), new WatchOptions { FromRevision = 1 }).FirstAsync(),
        ];

        foreach (Func<RaftKvClient, Task> call in firstCalls)
        {
            await using RaftKvClient client = Connect(port, "secret");
            await Task.WhenAll(call(client), call(client));
        }

        Assert.Empty(log.Warnings.Where(line => line.EventId == 251));
        foreach ((string? password, string reason) in new[] { (null, "user name is empty"), ("wrong", "authentication failed") })
        {
            await using RaftKvClient client = Connect(port, password);
            Assert.Equal(RaftKvError.AccessDenied, (await Assert.ThrowsAsync<RaftKvException>(() => firstCalls[1](client))).Error);
            Assert.Contains(log.Warnings, line => line.EventId == 251 && line.Text.Contains(reason, StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task A_password_that_the_server_does_not_need_does_not_prevent_a_local_read_without_a_leader()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(2, leaseTime: null, Until.WaitLimit);
        KeyValueStore member = cluster.Members[0];
        await using EtcdPort port = await EtcdPort.OpenAsync(member);
        await member.PutAsync("key", "1");
        cluster.Partition(member);
        await Until.True(() => member.Leader is null, "the member has no leader");
        await using RaftKvClient client = Connect(port, "secret");

        Assert.Equal("1", (await client.GetAsync("key", new ReadOptions { Serializable = true }))?.ValueText);
    }

    // A login waits like this on a member that has lost its quorum, but still knows a leader.
    [Fact]
    public async Task A_local_read_does_not_wait_for_a_login_that_the_server_does_not_need()
    {
        TaskCompletionSource loginArrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource quorumReturned = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await store.PutAsync("key", "1");
        await using EtcdPort port = await EtcdPort.OpenAsync(store, beforeRequest: async context =>
        {
            if (context.Request.Path == "/etcdserverpb.Auth/Authenticate" && loginArrived.TrySetResult())
                await quorumReturned.Task.WaitAsync(context.RequestAborted);
        });
        await using RaftKvClient client = Connect(port, "secret");
        ReadOptions local = new() { Serializable = true };

        Task<KeyValue?> read = client.GetAsync("key", local).AsTask();
        Assert.Same(read, await Task.WhenAny(read, loginArrived.Task));
        Task put = client.PutAsync("key", "2").AsTask();
        await loginArrived.Task.WaitAsync(Until.WaitLimit);

        Assert.Equal(("1", "1"), ((await read)?.ValueText, (await client.GetAsync("key", local))?.ValueText));
        quorumReturned.SetResult();
        await put;
    }

    private static RaftKvClient Connect(EtcdPort port, string? password) => new(new RaftKvClientOptions
    {
        EndPoints = port.Url, User = password is null ? null : "root", Password = password, RequestTimeout = Until.WaitLimit,
    });
}
