using Etcdserverpb;
using Google.Protobuf.WellKnownTypes;

namespace RaftKv.Load.Server;

/// <summary>Further calls under h2load. The empty one, gRPC's health check, shows what HTTP/2 and gRPC cost by themselves.</summary>
internal sealed class H2LoadOtherCalls : H2Load
{
    public override string Name => "h2load-other";

    protected override Calls[] Loads(KeySet keys) =>
    [
        new("puts", $"{Kv}/Put", new PutRequest { Key = KeySet.Key(0), Value = keys.Value() }, [100, 1000], Target.RatioAtLeast(3)),
        new("serializable reads", $"{Kv}/Range", new RangeRequest { Key = KeySet.Key(0), Serializable = true }, [1000], Target.RatioAtLeast(2.5)),
        new("transactions of it and 63 others", $"{Kv}/Txn", keys.Puts(Enumerable.Range(0, 64)), [100], Target.RatioAtLeast(4)),
        new("empty calls", "grpc.health.v1.Health/Check", new Empty(), [1000], null),
    ];
}
