using Etcdserverpb;
using Google.Protobuf;
using Grpc.Net.Client;

namespace RaftKv.Etcd.Tests;

/// <summary>A descending range with a limit looks only at the pairs that it returns.</summary>
public sealed class DescendingRangeTests
{
    private const int Ranges = 40;

    [Fact]
    public async Task A_large_value_beyond_the_limit_does_not_count_towards_the_response_of_a_transaction()
    {
        await using TestServer server = await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        KV.KVClient keys = new(channel);
        await keys.PutAsync(Put("k/0", new string('v', 1 << 20)));
        foreach (int number in Enumerable.Range(1, 5))
            await keys.PutAsync(Put($"k/{number}", "small"));
        RangeRequest lastTwo = new()
        {
            Key = ByteString.CopyFromUtf8("k/"),
            RangeEnd = ByteString.CopyFromUtf8("k0"),
            SortOrder = RangeRequest.Types.SortOrder.Descend,
            Limit = 2,
        };
        // A scan of the whole range would count the large value each time, and exceed the limit of 32 MiB.
        TxnRequest transaction = new() { Success = { new RequestOp { RequestPut = Put("other", "") } } };
        transaction.Success.AddRange(Enumerable.Repeat(new RequestOp { RequestRange = lastTwo }, Ranges));
        // A lease needs a later format than the first, so its grant waits until the newest format is active.
        await new Lease.LeaseClient(channel).LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 });

        TxnResponse written = await keys.TxnAsync(transaction);

        Assert.All([await keys.RangeAsync(lastTwo), .. written.Responses.Skip(1).Select(step => step.ResponseRange)], response =>
        {
            Assert.Equal(["k/5", "k/4"], response.Kvs.Select(pair => pair.Key.ToStringUtf8()));
            Assert.Equal((6, true), (response.Count, response.More));
        });
    }

    private static PutRequest Put(string key, string value) => new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) };
}
