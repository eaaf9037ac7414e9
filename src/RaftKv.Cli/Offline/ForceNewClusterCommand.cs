using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Takeover;
using RaftKv.Cli.Tools;
using RaftKv.Node;
using Command = System.CommandLine.Command;

namespace RaftKv.Cli.Offline;

/// <summary><c>raftkv force-new-cluster</c>: a survivor goes on alone.</summary>
internal static class ForceNewClusterCommand
{
    private const string Warning = "Writes that only the other members have are lost, and those members can never join with their data. "
        + "Do this for one survivor only, and only if the majority is gone for good.";

    public static Command Create(ToolOutput output)
    {
        Option<string> directory = new("--data-dir") { Description = "the data directory of the survivor, which does not run", Required = true };
        Option<string?> logs = LogFolder.Option();
        Option<string?> name = new("--cluster-id") { Description = "for an application: the new cluster's name, with which it is started then" };
        Option<bool> isSure = ToolOutput.Yes();
        Option<string> format = ToolOutput.Format();
        Command command = new("force-new-cluster", "make one survivor a cluster of its own, when the majority is lost for good")
        {
            directory, logs, name, isSure, format,
        };
        command.SetAction(parsed =>
        {
            (string data, string? cluster) = (parsed.GetValue(directory)!, parsed.GetValue(name));
            string store = MemberFiles.Find(data);
            MemberIdentity? server = store == data ? null : MemberIdentityFile.Read(data);
            Require(data, store, server, cluster);
            string log = LogFolder.Find(store, parsed.GetValue(logs)) ?? throw new IOException(
                $"The application keeps the log of {data} in a store of its own, so only it can do this: StoreRecovery.ForceNewCluster.");
            output.Confirm(parsed.GetValue(isSure), Warning);
            JsonObject done = server is null
                ? Describe(StoreRecovery.ForceNewCluster(new KeyValueStoreOptions { DataDirectory = store, LogDirectory = log }, cluster!))
                : new JsonObject
                {
                    ["member"] = $"{ClusterEntrance.Force(data, log, server).NodeId:x}",
                    ["next"] = "start it with its flags as before",
                };
            output.Write(parsed.GetValue(format)!, done);
        });
        return command;
    }

    private static void Require(string data, string store, MemberIdentity? server, string? cluster)
    {
        if (server is null && File.Exists(Path.Combine(store, DataLayout.IdentityName)))
            throw new SettingsException($"{store} is a part of a server's data directory; name the whole of that.");
        if (server is null && cluster is null)
            throw new SettingsException("An application's new cluster needs a new name, which keeps the old members out; give --cluster-id.");
        if (server is not null && cluster is not null)
            throw new SettingsException("A server names its new cluster itself; leave --cluster-id out.");
        if (server is not null && EtcdLeftovers.AreNew(data, null))
            throw new IOException($"The files of etcd in {data} are newer than its store; start raftkv serve --force-new-cluster on it.");
    }

    private static JsonObject Describe(ForcedCluster forced) => new()
    {
        ["member"] = forced.NodeId.Value,
        ["old cluster"] = forced.OldClusterId,
        ["new cluster"] = forced.NewClusterId,
        ["groups"] = new JsonArray(
        [
            .. forced.Groups.Select(group => new JsonObject
            {
                ["group"] = group.Group.Value,
                ["last entry"] = group.Last.Value,
                ["not known to be committed"] = group.Last.Value - group.Commit.Value,
            }),
        ]),
    };
}
