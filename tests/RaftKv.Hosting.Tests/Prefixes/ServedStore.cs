using RaftKv.Client;

namespace RaftKv.Hosting.Tests.Prefixes;

/// <summary>An in-memory member, and either the member itself or a client of it.</summary>
internal sealed class ServedStore(KeyValueStore member, EtcdPort? port) : IAsyncDisposable
{
    private readonly RaftKvClient? _client =
        port is null ? null : new(new RaftKvClientOptions { EndPoints = port.Url, RequestTimeout = Until.WaitLimit });

    public KeyValueStore Member => member;

    public IKeyValueStore Store => (IKeyValueStore?)_client ?? member;

    public static async Task<ServedStore> OpenAsync(bool isClient)
    {
        KeyValueStore member = await TestHost.OpenStoreAsync();
        return new ServedStore(member, isClient ? await EtcdPort.OpenAsync(member) : null);
    }

    public async ValueTask DisposeAsync()
    {
        await (_client?.DisposeAsync() ?? default);
        await (port?.DisposeAsync() ?? default);
        await member.DisposeAsync();
    }
}
