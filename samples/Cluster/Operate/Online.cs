using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using RaftKv.Samples.Cluster.Control;

namespace RaftKv.Samples.Cluster.Operate;

/// <summary>Calls a running member's control API, and reports a failure as one line on standard error.</summary>
internal static class Online
{
    /// <summary>Creates the <c>--at</c> option, which selects the member.</summary>
    public static Option<IPEndPoint> At()
    {
        Option<IPEndPoint> at = new("--at") { Description = "The control address of a member.", Required = true };
        at.CustomParser = CommandLineTypes.Address("--at");
        return at;
    }

    public static async Task<int> RunAsync(IPEndPoint at, Func<ControlClient, Task> query)
    {
        try
        {
            using ControlClient client = new(new Uri($"http://{at}"));
            await query(client);
            return ExitCodes.Success;
        }
        catch (Exception refusal) when (refusal is ControlException or HttpRequestException or IOException or SocketException
            or JsonException or TimeoutException or UnauthorizedAccessException or Storage.StorageException)
        {
            await Console.Error.WriteLineAsync(refusal.Message.ReplaceLineEndings(" "));
            return ExitCodes.Failed;
        }
    }
}
