namespace RaftKv.Mutants;

/// <summary>Carries the findings of <see cref="SeedSearch"/> out of the test process, because the runner hides a passing test's output.</summary>
public static class SearchWarnings
{
    // SourceCopy.Update deletes the file of the previous run.
    private static readonly string FilePath = Path.Combine(SourceCopy.Folder, "warnings.txt");

    /// <summary>Adds a line.</summary>
    public static void Add(string warning) => File.AppendAllLines(FilePath, [warning]);

    /// <summary>Prints the lines with the prefix by which .ci/run finds them.</summary>
    internal static void Print()
    {
        foreach (string warning in File.Exists(FilePath) ? File.ReadAllLines(FilePath) : [])
            Console.WriteLine($"warning: mutant {warning}");
    }
}
