namespace RaftKv.Raft.Tests.Traces.Commands;

/// <summary>"install 3": a member installs a snapshot at exactly the position that was offered.</summary>
internal sealed class InstallCommand : ITraceCommand
{
    public string Name => "install";

    public void Run(RaftTraceWorld world, TraceArguments arguments)
    {
        world[arguments.Node(0)].InstallOffered();
    }
}
