using RaftKv.Client.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Client.Tests.Ambient;

/// <summary>Opens a store or client that nobody has used, so that a test's caller is the one that starts its shared work.</summary>
internal static class OwnStores
{
    public static async Task<IKeyValueStore> OpenUnusedAsync(this Homes homes, Home home) => home == Home.Embedded
        ? await KeyValueStore.OpenAsync(new() { Storage = new SimulatedDisk(new SplittableRandom(1)).Root, RequestTimeout = Until.WaitLimit })
        : TestClient.Connect((await homes.AddressAsync(home)).OriginalString);

    public static TheoryData<Home, string> Rows(string[] everywhere, string[] onlyEmbedded) =>
    [
        .. everywhere.Concat(onlyEmbedded).Select(static kind => new TheoryDataRow<Home, string>(Home.Embedded, kind)),
        .. everywhere.Select(static kind => new TheoryDataRow<Home, string>(Home.Server, kind)),
    ];
}
