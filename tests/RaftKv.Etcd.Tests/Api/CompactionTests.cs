using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>A physical compaction returns when the space is free, as in etcd.</summary>
public sealed class CompactionTests
{
    private const int Keys = 125;
    private const int ValueBytes = 1000;
    private const int Overwrites = 80;

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task A_physical_compaction_waits_until_the_history_is_removed(bool isRepeated)
    {
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        KV.KVClient keys = new(channel);
        TxnRequest puts = new();
        ByteString value = ByteString.CopyFrom(Incompressible.Bytes(ValueBytes));
        for (int i = 0; i < Keys; i++)
            puts.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = value } });
        long revision = 0;
        for (int round = 0; round < Overwrites; round++)
            revision = (await keys.TxnAsync(puts)).Header.Revision;

        CompactionRequest physical = new() { Revision = revision, Physical = true };
        if (isRepeated)
        {
            await keys.CompactAsync(new CompactionRequest { Revision = revision });
            RpcException compacted = await Assert.ThrowsAsync<RpcException>(async () => await keys.CompactAsync(physical));
            Assert.Equal(StatusCode.OutOfRange, compacted.StatusCode);
        }
        else
        {
            await keys.CompactAsync(physical);
        }

        StatusResponse status = await new Maintenance.MaintenanceClient(channel).StatusAsync(new StatusRequest());
        Assert.InRange(status.DbSizeInUse, Keys * ValueBytes, 4 * Keys * ValueBytes);
    }

    [Fact, Long]
    public async Task A_forced_survivor_with_a_damaged_old_version_fails_a_physical_compaction_until_it_is_salvaged()
    {
        using TemporaryFolder folder = new();
        (string data, string copy, string restored) = (At("data"), At("copy"), At("restored"));
        await ServeAsync(data, async (_, keys) =>
        {
            await PutAsync(keys, "first", "old value");
            await PutAsync(keys, "first", "new value");
        });
        string file = Directory.GetFiles(data, "store.db", SearchOption.AllDirectories).Single();
        byte[] bytes = await File.ReadAllBytesAsync(file);
        for (int offset; (offset = bytes.AsSpan().IndexOf("old value"u8)) >= 0;)
            bytes[offset] ^= 1;
        await File.WriteAllBytesAsync(file, bytes);

        await Tool.SucceedAsync("force-new-cluster", $"--data-dir={data}", "--yes");

        await ServeAsync(data, async (server, keys) =>
        {
            CompactionRequest physical = new() { Revision = await PutAsync(keys, "second", "later"), Physical = true };
            RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await keys.CompactAsync(physical));
            Assert.Equal(StatusCode.DataLoss, error.StatusCode);
            Assert.Contains("raftkv salvage", error.Status.Detail, StringComparison.Ordinal);
            foreach (string[] command in (string[][])[["doctor"], ["erase", "--yes"]])
            {
                (int exitCode, string output) = await Tool.RunAsync([.. command, $"--endpoints={server.Url}"]);
                Assert.True(exitCode != 0 && output.Contains("raftkv salvage", StringComparison.Ordinal), output);
            }
        });
        Assert.Contains("keys: 2", (await Tool.RunAsync("salvage", $"--data-dir={data}", $"--output={copy}")).Output, StringComparison.Ordinal);
        await Tool.SucceedAsync("snapshot", "restore", Path.Combine(copy, "store.db"), $"--data-dir={restored}");
        await ServeAsync(restored, async (_, keys) =>
        {
            RangeResponse all = await keys.RangeAsync(new() { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("z") });
            Assert.Equal(["new value", "later"], all.Kvs.Select(pair => pair.Value.ToStringUtf8()));
            await keys.CompactAsync(new CompactionRequest { Revision = await PutAsync(keys, "first", "last"), Physical = true });
        });

        string At(string name) => Path.Combine(folder.Path, name);
    }

    private static async Task ServeAsync(string directory, Func<TestServer, KV.KVClient, Task> use)
    {
        await using TestServer server = await TestServer.StartAsync($"--data-dir={directory}");
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        await use(server, new KV.KVClient(channel));
    }

    private static async Task<long> PutAsync(KV.KVClient keys, string key, string value) =>
        (await keys.PutAsync(new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) })).Header.Revision;
}
