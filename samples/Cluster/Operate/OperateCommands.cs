using System.CommandLine;

namespace RaftKv.Samples.Cluster.Operate;

/// <summary>The operator subcommands. docs/operating/operations.md and recovery.md explain when to use each.</summary>
internal static class OperateCommands
{
    public static IEnumerable<Command> All() =>
    [
        .. KeyCommands.All(),
        WaitCommand.Create(),
        .. MemberCommands.All(),
        BackupCommand.Create(),
        RestoreCommand.Create(),
        ForceNewClusterCommand.Create(),
        .. CertificateCommands.All(),
    ];
}
