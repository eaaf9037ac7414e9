using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;

namespace RaftKv.Load.Server;

/// <summary>A client that puts every 5 ms while something else goes on, to see how long it is held up.</summary>
internal static class PutsBeside
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(5);
    private static readonly ByteString Key = ByteString.CopyFromUtf8("beside");

    /// <summary>The longest put in milliseconds, and how many failed.</summary>
    public static async Task<(double Longest, int Failed)> RunAsync(ApiConnection connection, Task until)
    {
        (double longest, int failed) = (0, 0);
        for (; !until.IsCompleted; await Task.Delay(Pause))
        {
            long start = Stopwatch.GetTimestamp();
            try
            {
                await connection.PutAsync(Key, Key);
            }
            catch (RpcException)
            {
                failed++;
            }
            longest = Math.Max(longest, Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }
        return (longest, failed);
    }
}
