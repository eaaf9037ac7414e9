using System.CommandLine;
using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Tools;
using RaftKv.Etcd;
using RaftKv.Etcd.Clients;
using RaftKv.Etcd.Takeover;
using RaftKv.EtcdFiles;

namespace RaftKv.Cli.Takeover;

/// <summary>
/// <c>raftkv check-etcd</c>: runs a complete takeover into a temporary folder. It only reads the directory, so etcd may be running.
/// </summary>
internal static class EtcdTakeoverDryRunCommand
{
    public static Command Create(CommandOutputWriter output, ServerConnectionOptions serverOptions)
    {
        Option<string> dataDirOption = new("--data-dir") { Description = "the data directory of an etcd", Required = true };
        Option<string?> walDirOption = new("--wal-dir") { Description = "etcd's log directory, if it is separate" };
        Option<long> quotaOption = new("--quota-backend-bytes") { Description = "the server's quota; 0 for the default of 2 GiB, negative for none" };
        Option<bool> activateFormatsOption = new("--activate-formats")
        {
            Description = "false if the server will run with --activate-formats=false",
            DefaultValueFactory = _ => true,
        };
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("check-etcd", "check that an etcd member can be taken over; changes nothing, and etcd may be running")
        {
            dataDirOption, walDirOption, quotaOption, activateFormatsOption, formatOption,
        };
        serverOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            (string directory, string? walDirectory) = (parsed.GetValue(dataDirOption)!, parsed.GetValue(walDirOption));
            string scratchPath = ScratchFolder.Create("check").FullName;
            try
            {
                using EtcdDirectory source = IsInUse(DataDirectoryLayout.EtcdDatabasePath(directory))
                    ? await CopyRunningMemberAsync(
                        directory, walDirectory, serverOptions.ConnectToSingleEndpoint(parsed), scratchPath, cancellationToken).ConfigureAwait(false)
                    : EtcdDirectory.Open(directory, walDirectory);
                string storePath = Path.Combine(scratchPath, "store");
                EtcdSummary summary =
                    StoreFromEtcdFilesBuilder.Build(
                        source, storePath, new IPEndPoint(IPAddress.Loopback, 0), TimeSpan.Zero, parsed.GetValue(activateFormatsOption), null);
                StoreFromEtcdFilesBuilder.RequireBelowQuota(
                    summary, InferQuotaBytes(parsed.GetValue(quotaOption), source), parsed.GetValue(activateFormatsOption));
                output.Write(parsed.GetValue(formatOption)!, ToJsonReport(source, summary, storePath));
            }
            catch (EtcdFileException e)
            {
                throw new IOException(e.Message.Replace(scratchPath, Path.TrimEndingDirectorySeparator(directory), StringComparison.Ordinal), e);
            }
            finally
            {
                RetryingFileOperations.DeleteDirectory(scratchPath);
            }
        });
        return command;
    }

    // A database beyond the default quota shows that etcd has a larger one, which its files do not record.
    private static long InferQuotaBytes(long configuredBytes, EtcdDirectory source)
    {
        long defaultQuota = new EtcdApiOptions().QuotaBytes;
        return configuredBytes != 0 ? configuredBytes : new FileInfo(source.Database.Path).Length > defaultQuota ? -1 : defaultQuota;
    }

    private static bool IsInUse(string databasePath)
    {
        try
        {
            File.OpenRead(databasePath).Dispose();
            return false;
        }
        catch (IOException)
        {
            return PathProbe.FileExists(databasePath);
        }
    }

    // Only etcd can copy its database consistently while it runs. The snapshot files, the database and the log are copied in that order, because each
    // must be at least as recent as the one before.
    private static async Task<EtcdDirectory> CopyRunningMemberAsync(
        string directory, string? walDirectory, EtcdConnection memberConnection, string scratchPath, CancellationToken cancellationToken)
    {
        using EtcdConnection connection = memberConnection;
        string databasePath = DataDirectoryLayout.EtcdDatabasePath(scratchPath);
        OfflineStoreCopy.CopyFolder(
            Path.GetDirectoryName(DataDirectoryLayout.EtcdDatabasePath(directory))!, Path.GetDirectoryName(databasePath)!, "*.snap");
        ulong responderId;
        try
        {
            responderId = (await connection.GetStatusAsync(cancellationToken).ConfigureAwait(false)).Id;
            await using FileStream file = OwnerOnlyFiles.Create(databasePath);
            await connection.SaveSnapshotAsync(file, null, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException e)
        {
            throw new IOException(
                $"etcd is running on {directory}, so its database must be fetched over the API; give its URL in --endpoints. {e.Message}", e);
        }
        string copiedLogPath = Path.Combine(DataDirectoryLayout.MemberFolderPath(scratchPath), "wal");
        OfflineStoreCopy.CopyFolder(walDirectory ?? Path.Combine(DataDirectoryLayout.MemberFolderPath(directory), "wal"), copiedLogPath, "*.wal");
        ulong logOwnerId = EtcdFiles.Log.EtcdLog.Read(copiedLogPath, static _ => false).NodeId;
        return logOwnerId == responderId
            ? EtcdDirectory.Open(scratchPath)
            : throw new IOException($"{connection.Url} is member {responderId:x}, but {directory} belongs to member {logOwnerId:x}; "
                + "give that member's URL in --endpoints.");
    }

    private static JsonObject ToJsonReport(EtcdDirectory source, EtcdSummary summary, string storePath) => new()
    {
        ["can be taken over"] = true,
        ["member"] = $"{source.Log.NodeId:x}",
        ["cluster"] = $"{source.Log.ClusterId:x}",
        ["revision"] = summary.Revision,
        ["authentication"] = summary.IsAuthEnabled,
        ["store bytes"] = summary.StoreBytesUsed,
        ["bytes needed"] = new DirectoryInfo(storePath).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length),
        ["members"] = new JsonArray(
        [
            .. summary.Members.Select(member => new JsonObject
            {
                ["id"] = $"{member.Id:x}",
                ["name"] = member.Name,
                ["peers"] = string.Join(',', member.PeerUrls),
                ["learner"] = member.IsLearner,
            }),
        ]),
    };
}
