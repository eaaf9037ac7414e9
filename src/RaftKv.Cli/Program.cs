namespace RaftKv.Cli;

/// <summary>The entry point.</summary>
internal static class Program
{
    private static async Task<int> Main(string[] args)
    {
        RuntimeTuning.Apply();
        return await CommandLine.RunAsync(ProgramName.Current, args, Surroundings.OfProcess()).ConfigureAwait(false);
    }
}
