using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Etcd.Tests.Support;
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
    [InlineData(true)]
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
}
