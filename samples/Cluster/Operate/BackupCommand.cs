using System.CommandLine;
using System.Net;

namespace RaftKv.Samples.Cluster.Operate;

/// <summary>The <c>backup</c> subcommand: saves the store of a running cluster to a file.</summary>
internal static class BackupCommand
{
    public static Command Create()
    {
        Option<IPEndPoint> at = Online.At();
        Option<string> file = new("--file") { Description = "The file to write; it is written atomically.", Required = true };
        Command command = new("backup", "Copy the store of a running cluster into a file.") { at, file };
        command.SetAction((parsed, cancellationToken) => Online.RunAsync(parsed.GetValue(at)!, async client =>
        {
            string path = Path.GetFullPath(parsed.GetValue(file)!);
            await using (FileStream stream = UnfinishedFile.Create(path))
                await client.BackupAsync(stream, cancellationToken);
            UnfinishedFile.Finish(path);
            Console.WriteLine($"The backup has {new FileInfo(path).Length} bytes.");
        }));
        return command;
    }
}
