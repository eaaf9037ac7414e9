using System.Diagnostics;
using RaftKv.Mutants;

// Builds a copy of the source with all mutants in it, and runs its tests. Arguments go to `dotnet test`.
MutatedSource source = new(Catalog.Read());
foreach (string error in source.Errors)
    Console.Error.WriteLine($"error: {error}");
if (source.Errors.Count > 0)
    return 1;
SourceCopy.Update(source);

string tests = Path.Combine(SourceCopy.Folder, "tests", "RaftKv.Mutants.Tests");
int built = Dotnet(["build", tests, "-v:q", "-p:GenerateDocumentationFile=false", "-p:TreatWarningsAsErrors=false"]);
return built != 0 ? built : Dotnet(["test", "--project", tests, "--no-build", .. args]);

static int Dotnet(string[] arguments)
{
    using Process dotnet = Process.Start(new ProcessStartInfo("dotnet", arguments) { WorkingDirectory = Catalog.Root })!;
    dotnet.WaitForExit();
    return dotnet.ExitCode;
}
