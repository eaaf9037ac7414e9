using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Backups;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Takeover;
using RaftKv.Cli.Tools;
using RaftKv.Node;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using Command = System.CommandLine.Command;

namespace RaftKv.Cli.Offline;

/// <summary><c>raftkv force-new-cluster</c>: turns a surviving member into a one-member cluster.</summary>
internal static class ForceNewClusterCommand
{
    private const string ConfirmationWarning =
        "Writes that only the other members have will be lost, and those members can never rejoin with their data. "
        + "Do this on one survivor only, and only if the quorum is permanently lost. Copy its directory first.";

    public static Command Create(CommandOutputWriter output)
    {
        Option<string> dataDirOption = new("--data-dir") { Description = "the data directory of the stopped survivor", Required = true };
        Option<string?> walDirOption = WalDirectoryLocator.CreateOption();
        Option<string?> clusterIdOption = new("--cluster-id")
        {
            Description = "applications: the ClusterId of the new cluster; start the member with it afterward",
        };
        Option<long[]> storeGroupsOption = new("--key-value-group")
        {
            Description = "applications: a group that is a key-value store, if its files do not show that",
        };
        Option<long[]> customGroupsOption = new("--custom-group") { Description = "applications: a group that has a custom state machine" };
        Option<bool> acceptDamageOption = new("--accept-damage") { Description = "continue although some current keys cannot be read" };
        Option<bool> yesOption = CommandOutputWriter.CreateYesOption();
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("force-new-cluster", "turn one survivor into a new cluster, after the quorum is permanently lost")
        {
            dataDirOption, walDirOption, clusterIdOption, storeGroupsOption, customGroupsOption, acceptDamageOption, yesOption, formatOption,
        };
        command.SetAction(parsed =>
        {
            (string dataDirectory, string? clusterName) = (parsed.GetValue(dataDirOption)!, parsed.GetValue(clusterIdOption));
            string storePath = OfflineMemberFiles.FindStoreDirectory(dataDirectory);
            MemberIdentity? serverIdentity = storePath == dataDirectory
                ? null
                : MemberIdentityFile.Read(dataDirectory) ?? throw MemberIdentityFile.LostError(dataDirectory);
            (long[] storeGroups, long[] customGroups) = (parsed.GetValue(storeGroupsOption) ?? [], parsed.GetValue(customGroupsOption) ?? []);
            if (storeGroups.Intersect(customGroups).Any())
                throw new SettingsException("A group cannot be in both --key-value-group and --custom-group.");
            if (serverIdentity is not null && customGroups.Length > 0)
                throw new SettingsException("A server always has a key-value store; remove --custom-group.");
            bool? IsStatedStore(GroupId group) => storeGroups.Contains(group.Value) ? true : customGroups.Contains(group.Value) ? false : null;
            ValidateArguments(dataDirectory, storePath, serverIdentity, clusterName);
            string logPath = WalDirectoryLocator.FindForStoppedMember(storePath, parsed.GetValue(walDirOption)) ?? throw new IOException(
                $"The member in {dataDirectory} uses a custom log store, so the application must call StoreRecovery.ForceNewCluster itself. "
                + "Its parameter acceptDamage replaces --accept-damage.");
            output.RequireConfirmation(parsed.GetValue(yesOption), ConfirmationWarning);
            (bool acceptsDamage, string format) = (parsed.GetValue(acceptDamageOption), parsed.GetValue(formatOption)!);
            if (serverIdentity is not null)
            {
                MemberIdentityResolver.ForceNewCluster(dataDirectory, logPath, serverIdentity, RevisionRaise.Always, acceptsDamage);
                output.Write(format, new JsonObject { ["member"] = $"{serverIdentity.NodeId:x}", ["next"] = "start it with its flags as before" });
                return;
            }
            RaftNodeOptions options = ForcedClusterStore.CreateNodeOptions(
                new() { DataDirectory = storePath, LogDirectory = logPath }, IsStatedStore, acceptsDamage: acceptsDamage);
            output.Write(format, ToJson(ClusterRecovery.ForceNewCluster(options, usesRecordedLog: false, clusterName!)));
        });
        return command;
    }

    private static void ValidateArguments(string dataDirectory, string storePath, MemberIdentity? serverIdentity, string? clusterName)
    {
        if (serverIdentity is null && PathProbe.FileExists(Path.Combine(storePath, DataDirectoryLayout.IdentityFileName)))
            throw new SettingsException($"{storePath} is only part of a server's data directory; specify the whole data directory.");
        if (serverIdentity is null && clusterName is null)
            throw new SettingsException("An application's new cluster needs a new name, so that the old members cannot join it; give --cluster-id.");
        if (serverIdentity is not null && clusterName is not null)
            throw new SettingsException("Only an embedded store needs a new cluster ID, because a server generates one; remove --cluster-id.");
        if (serverIdentity is not null && EtcdFileChangeDetector.MayBeNewerThanStore(dataDirectory, null))
        {
            throw new IOException(
                $"The etcd files in {dataDirectory} are newer than the RaftKv store there. To import them and force a new cluster, start "
                + "raftkv serve --force-new-cluster on that directory.");
        }
    }

    private static JsonObject ToJson(ForcedCluster forcedCluster) => new()
    {
        ["member"] = forcedCluster.NodeId.Value,
        ["old cluster"] = forcedCluster.OldClusterId,
        ["new cluster"] = forcedCluster.NewClusterId,
        ["groups"] = new JsonArray(
        [
            .. forcedCluster.Groups.Select(group => new JsonObject
            {
                ["group"] = group.Group.Value,
                ["last entry"] = group.Last.Value,
                ["not known to be committed"] = group.Last.Value - group.Commit.Value,
                ["revision raised"] = forcedCluster.GroupsWithRaisedRevision.Contains(group.Group),
            }),
        ]),
        ["groups that cannot continue"] = new JsonArray([.. forcedCluster.GroupsLeft.Select(static group => JsonValue.Create(group.Value))]),
    };
}
