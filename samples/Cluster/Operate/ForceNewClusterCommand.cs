using System.CommandLine;
using RaftKv.Node;
using Command = System.CommandLine.Command;

namespace RaftKv.Samples.Cluster.Operate;

/// <summary>The <c>force-new-cluster</c> subcommand: turns a surviving member's directory into a one-member cluster.</summary>
internal static class ForceNewClusterCommand
{
    public static Command Create()
    {
        Option<string> data = new("--data") { Description = "The data directory of the stopped survivor.", Required = true };
        Option<string> cluster = new("--cluster") { Description = "The new cluster's name; it must differ from the old one.", Required = true };
        Command command = new("force-new-cluster", "Turn one survivor into a new cluster, after the quorum is permanently lost.") { data, cluster };
        command.SetAction((parsed, _) => Offline.RunAsync(() =>
        {
            ForcedCluster forced = StoreRecovery.ForceNewCluster(parsed.GetValue(data)!, parsed.GetValue(cluster)!);
            foreach (ForcedGroup group in forced.Groups)
            {
                Console.WriteLine($"Node {forced.NodeId} of cluster {forced.OldClusterId} is now the only member of cluster "
                    + $"{forced.NewClusterId}, with everything up to entry {group.Last}; {group.Last.Value - group.Commit.Value} of the "
                    + "entries were not known to be committed.");
            }
        }));
        return command;
    }
}
