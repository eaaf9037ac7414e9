namespace RaftKv.Load.Server;

/// <summary>The steady load with TLS and users.</summary>
internal sealed class SecuredSteady : Steady
{
    public override string Name => "steady-tls";

    protected override ClusterSetup Setup => new() { IsSecured = true };
}
