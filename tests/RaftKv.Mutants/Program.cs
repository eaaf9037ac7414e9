using System.Diagnostics;
using RaftKv.Mutants;

// Builds a copy of the source with all mutants in it, and runs its tests. Arguments go to `dotnet test`.
IReadOnlyList<Mutant> mutants = Catalog.Read();
MutatedSource source = new(mutants);
foreach (string error in source.Errors)
    Console.Error.WriteLine($"error: {error}");
if (source.Errors.Count > 0)
    return 1;
SourceCopy.Update(source);

if (Environment.GetEnvironmentVariable("RAFTKV_MUTANTS_SINCE") is { } commit)
{
    string[] changed = [.. ChangedMutants.Since(commit, mutants).Select(mutant => mutant.Name)];
    Console.WriteLine($"{changed.Length} of {mutants.Count} mutants have changed since {commit}, or are in files that have.");
    // The comma keeps an empty list from being taken for a variable that is not set.
    Environment.SetEnvironmentVariable("RAFTKV_MUTANTS", string.Join(',', changed) + ",");
}

string tests = Path.Combine(SourceCopy.Folder, "tests", "RaftKv.Mutants.Tests");
int built = Dotnet(["build", tests, "-v:q", "-p:GenerateDocumentationFile=false", "-p:TreatWarningsAsErrors=false"]);
// The tests in other namespaces are compiled there only so that mutants can name them. They need all their rounds to catch those.
Environment.SetEnvironmentVariable("RAFTKV_ROUNDS", Environment.GetEnvironmentVariable("RAFTKV_ROUNDS") ?? "1");
int exitCode = built != 0 ? built : Dotnet(["test", "--project", tests, "--no-build", "--filter-namespace", "RaftKv.Mutants.Tests", .. args]);
SearchWarnings.Print();
return exitCode;

static int Dotnet(string[] arguments)
{
    using Process dotnet = Process.Start(new ProcessStartInfo("dotnet", arguments) { WorkingDirectory = Catalog.Root })!;
    dotnet.WaitForExit();
    return dotnet.ExitCode;
}
