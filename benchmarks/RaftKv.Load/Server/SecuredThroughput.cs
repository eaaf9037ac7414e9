namespace RaftKv.Load.Server;

/// <summary>Throughput with TLS and users.</summary>
internal sealed class SecuredThroughput : Throughput
{
    public override string Name => "throughput-tls";

    protected override ClusterSetup Setup => new() { IsSecured = true };
}
