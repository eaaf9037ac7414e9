using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Takeover;
using RaftKv.Cli.Tools;
using RaftKv.Node;
using Command = System.CommandLine.Command;

namespace RaftKv.Cli.Offline;

/// <summary><c>raftkv force-new-cluster</c>: turns a surviving member into a one-member cluster.</summary>
internal static class ForceNewClusterCommand
{
    private const string Warning = "Writes that only the other members have will be lost, and those members can never rejoin with their data. "
        + "Do this on one survivor only, and only if the quorum is permanently lost.";

    public static Command Create(ToolOutput output)
    {
        Option<string> directory = new("--data-dir") { Description = "the data directory of the stopped survivor", Required = true };
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string?> name = new("--cluster-id")
        {
            Description = "applications: the ClusterId of the new cluster; start the member with it afterward",
        };
        Option<bool> confirmed = ToolOutput.YesOption();
        Option<string> format = ToolOutput.FormatOption();
        Command command = new("force-new-cluster", "turn one survivor into a new cluster, after the quorum is permanently lost")
        {
            directory, walDirOption, name, confirmed, format,
        };
        command.SetAction(parsed =>
        {
            (string dataDirectory, string? cluster) = (parsed.GetValue(directory)!, parsed.GetValue(name));
            string store = OfflineMemberFiles.FindStoreDirectory(dataDirectory);
            MemberIdentity? serverIdentity = store == dataDirectory ? null : MemberIdentityFile.Read(dataDirectory);
            ValidateArguments(dataDirectory, store, serverIdentity, cluster);
            string log = WalDirectoryLocator.Find(store, parsed.GetValue(walDirOption)) ?? throw new IOException(
                $"The member in {dataDirectory} uses a custom log store, so the application must call StoreRecovery.ForceNewCluster itself.");
            output.Confirm(parsed.GetValue(confirmed), Warning);
            JsonObject result = serverIdentity is null
                ? Describe(StoreRecovery.ForceNewCluster(new KeyValueStoreOptions { DataDirectory = store, LogDirectory = log }, cluster!))
                : new JsonObject
                {
                    ["member"] = $"{MemberIdentityResolver.ForceNewCluster(dataDirectory, log, serverIdentity).NodeId:x}",
                    ["next"] = "start it with its flags as before",
                };
            output.Write(parsed.GetValue(format)!, result);
        });
        return command;
    }

    private static void ValidateArguments(string dataDirectory, string store, MemberIdentity? serverIdentity, string? cluster)
    {
        if (serverIdentity is null && File.Exists(Path.Combine(store, DataDirectoryLayout.IdentityFileName)))
            throw new SettingsException($"{store} is only part of a server's data directory; specify the whole data directory.");
        if (serverIdentity is null && cluster is null)
            throw new SettingsException("An application's new cluster needs a new name, so that the old members cannot join it; give --cluster-id.");
        if (serverIdentity is not null && cluster is not null)
            throw new SettingsException("Only an embedded store needs a new cluster ID, because a server generates one; remove --cluster-id.");
        if (serverIdentity is not null && EtcdFileChangeDetector.MayBeNewerThanStore(dataDirectory, null))
        {
            throw new IOException(
                $"The etcd files in {dataDirectory} are newer than the RaftKv store there. To import them and force a new cluster, start "
                + "raftkv serve --force-new-cluster on that directory.");
        }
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
