using RaftKv.Samples.Cluster.Control;

namespace RaftKv.Samples.Cluster.Job;

/// <summary>The code that all jobs share: the data folder, the handling of interruptions and errors, and the exit code.</summary>
internal static class JobFrame
{
    /// <summary>Runs a job in a folder, and returns the exit code. A temporary folder is deleted afterwards, unless the job failed.</summary>
    public static async Task<int> RunAsync(JobOptions options, Func<string, Task<bool>> job, CancellationToken cancellationToken)
    {
        string root = options.DataDirectory ?? Directory.CreateTempSubdirectory("raftkv-cluster-").FullName;
        bool tidy = false;
        try
        {
            tidy = await job(root);
            return tidy ? ExitCodes.Success : ExitCodes.Failed;
        }
        catch (Exception ended) when (cancellationToken.IsCancellationRequested && ended is OperationCanceledException or IOException)
        {
            // Ctrl+C also reaches the node processes, so one may exit first and cause an IOException.
            tidy = true;
            await Console.Error.WriteLineAsync("Interrupted; the node processes were stopped.", CancellationToken.None);
            return ExitCodes.Interrupted;
        }
        catch (Exception failure) when (failure is IOException or HttpRequestException or ControlException
            or TimeoutException or UnauthorizedAccessException)
        {
            await Console.Error.WriteLineAsync(failure.Message.ReplaceLineEndings(" "), CancellationToken.None);
            return ExitCodes.Failed;
        }
        finally
        {
            if (tidy && options.DataDirectory is null)
                Directory.Delete(root, recursive: true);
            else
                await Console.Error.WriteLineAsync($"The data directories were kept in {root}.", CancellationToken.None);
        }
    }
}
