using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Integrations.Tests.Support;

/// <summary>An in-memory store, used directly or through a client on loopback.</summary>
internal sealed class TestStore : IAsyncDisposable
{
    private readonly IPEndPoint _address = FreePorts.Pick(1)[0];
    private IHost? _server;
    private RaftKvClient? _client;

    public KeyValueStore Member { get; private set; } = null!;

    public IKeyValueStore Store => (IKeyValueStore?)_client ?? Member;

    public static async Task<TestStore> StartAsync(bool isRemote = false)
    {
        TestStore store = new() { Member = await OpenAsync() };
        if (isRemote)
        {
            await store.ServeAsync(store.Member);
            store._client = new RaftKvClient(new RaftKvClientOptions { EndPoints = $"{store._address}", RequestTimeout = Until.WaitLimit });
        }
        return store;
    }

    public static Task<KeyValueStore> OpenAsync(MemoryDirectory? directory = null) =>
        KeyValueStore.OpenAsync(new KeyValueStoreOptions { Storage = directory ?? new MemoryDirectory(), RequestTimeout = Until.WaitLimit });

    /// <summary>Serves a store at the client's address, in place of the previous one.</summary>
    public async Task ServeAsync(KeyValueStore member)
    {
        await StopServerAsync();
        if (member != Member)
            await Member.DisposeAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(Member = member).AddEtcdApi().AddEtcdServer(_address);
        _server = builder.Build();
        await _server.StartAsync();
    }

    /// <summary>Replaces the store, also behind the client if there is one.</summary>
    public async Task ReplaceAsync(KeyValueStore member)
    {
        if (_client is not null)
        {
            await ServeAsync(member);
            return;
        }
        await Member.DisposeAsync();
        Member = member;
    }

    /// <summary>Opens a restored backup of the store. Without a revision bump, it loses its record too, like a clone of the data directory.</summary>
    public async Task<KeyValueStore> CopyAsync(long revisionBump = StoreRecovery.RevisionBump)
    {
        MemoryDirectory disk = new();
        await RestoreAsync(new KeyValueStoreOptions { Storage = disk }, revisionBump);
        KeyValueStore copy = await OpenAsync(disk);
        if (revisionBump == 0)
            await copy.Records.ChangeAsync([new() { Name = "raftkv/restored-at", IsDeletion = true }]);
        return copy;
    }

    public async Task RestoreAsync(KeyValueStoreOptions member, long revisionBump = StoreRecovery.RevisionBump)
    {
        using MemoryStream backup = new();
        await Member.BackupAsync(backup);
        backup.Position = 0;
        StoreRecovery.Restore(member, backup, revisionBump);
    }

    public async Task<string[]> KeysAsync() => await Member.EnumerateAsync(KeyRange.All).Select(pair => pair.KeyText).ToArrayAsync();

    public async ValueTask DisposeAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        await StopServerAsync();
        await Member.DisposeAsync();
    }

    private async Task StopServerAsync()
    {
        if (_server is null)
            return;
        await _server.StopAsync(new CancellationToken(canceled: true));
        await ((IAsyncDisposable)_server).DisposeAsync();
    }
}
