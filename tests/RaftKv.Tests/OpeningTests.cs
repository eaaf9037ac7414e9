using System.Net;
using RaftKv.Raft;
using RaftKv.Tests.Support;
using RaftKv.Watch;

namespace RaftKv.Tests;

/// <summary>A store that was opened holds what the member had, for those too who read without asking the leader.</summary>
public sealed class OpeningTests
{
    private const int Puts = 300;

    private static readonly ReadOptions Own = new() { Serializable = true };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_membership_change_waits_until_a_sole_member_without_a_port_has_elected_itself()
    {
        using TemporaryFolder folder = new();
        for (int port = 7001; port <= 7005; port++)
        {
            await using KeyValueStore store = await KeyValueStore.OpenAsync(
                new KeyValueStoreOptions { DataDirectory = folder.Path, LogSegmentBytes = 1 << 20, RequestTimeout = OneMember.RequestTime }, Cancel);

            await store.Members.MoveAsync(store.Status.NodeId, new IPEndPoint(IPAddress.Loopback, port), Cancel);

            Assert.Equal(new IPEndPoint(IPAddress.Loopback, port), Assert.Single(store.Members.List()).Address);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_sole_member_opens_with_everything_that_was_acknowledged(bool wasClosed)
    {
        OneMember member = await OneMember.OpenAsync();
        await PutAsync(member.Store);
        if (wasClosed)
            await member.DisposeAsync();
        else
            member.Disk.Crash();

        await using OneMember again = await OneMember.OpenAsync(member.Disk);

        Assert.Equal(Puts, await again.Store.CountAsync(KeyRange.All, Own, Cancel));
        using MemoryStream backup = new();
        Assert.Equal(Puts + 1, (await again.Store.BackupAsync(backup, serializable: true, Cancel)).Revision);
        await using IAsyncEnumerator<WatchBatch> watch = again.Store.WatchAsync(KeyRange.All, cancellationToken: Cancel).GetAsyncEnumerator(Cancel);
        await again.Store.PutAsync("later", "1", cancellationToken: Cancel);
        Assert.True(await watch.MoveNextAsync());
        Assert.Equal("later", Assert.Single(watch.Current.Events).Current!.KeyText);
        if (!wasClosed)
            await member.DisposeAsync();
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task One_of_three_members_opens_with_its_data_while_the_others_are_down()
    {
        await using Trio trio = await Trio.OpenAsync();
        await PutAsync(trio.Stores[0]);
        await trio.UntilReachedAsync(Puts + 1);
        foreach (KeyValueStore store in trio.Stores)
            await store.DisposeAsync();

        await trio.ReopenAsync(1);

        Assert.Equal(Puts, await trio.Stores[1].CountAsync(KeyRange.All, Own, Cancel));
        Assert.NotEqual(Role.Leader, trio.Stores[1].Status.Role);
    }

    private static async Task PutAsync(KeyValueStore store) =>
        await Task.WhenAll(Enumerable.Range(0, Puts).Select(i => store.PutAsync($"k{i}", $"{i}", cancellationToken: Cancel).AsTask()));
}
