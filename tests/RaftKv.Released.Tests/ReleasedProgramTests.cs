using System.Diagnostics;
using System.IO.Compression;

namespace RaftKv.Released.Tests;

/// <summary>A program that was written for a release prints with today's libraries what it printed with that release's.</summary>
[Long]
public sealed class ReleasedProgramTests
{
    private const string Program = "Consumer.dll";

    public static TheoryData<string> Releases() => [.. ReleaseManifest.Checked(since: "0.0")];

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_program_that_was_compiled_against_a_release_runs_unchanged(string release)
    {
        using TemporaryFolder folder = new();
        foreach (string file in Directory.EnumerateFiles(AppContext.BaseDirectory, "*.dll").Where(file => Path.GetFileName(file) != Program)
            .Concat(Directory.EnumerateFiles(AppContext.BaseDirectory, "Consumer.*.json")))
            File.Copy(file, Path.Combine(folder.Path, Path.GetFileName(file)));
        using (ZipArchive archive = ReleasedFiles.Open(release, "program.zip"))
            archive.GetEntry(Program)!.ExtractToFile(Path.Combine(folder.Path, Program));

        Assert.Equal(Printed(release), await RunAsync(folder.Path));
    }

    [Fact]
    public async Task The_output_of_the_recompiled_program_starts_with_the_output_of_each_release()
    {
        string today = await RunAsync(AppContext.BaseDirectory);

        Assert.All(ReleaseManifest.All, release => Assert.StartsWith(Printed(release), today, StringComparison.Ordinal));
    }

    private static string Printed(string release)
    {
        using ZipArchive archive = ReleasedFiles.Open(release, "program.zip");
        using StreamReader text = new(archive.GetEntry("output.txt")!.Open());
        return text.ReadToEnd();
    }

    private static async Task<string> RunAsync(string programFolder)
    {
        using TemporaryFolder data = new();
        ProcessStartInfo start = new("dotnet", [Path.Combine(programFolder, Program), data.Path])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using Process process = Process.Start(start)!;
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        Task<string> errors = process.StandardError.ReadToEndAsync();
        try
        {
            await process.WaitForExitAsync().WaitAsync(Until.WaitLimit);
        }
        finally
        {
            process.Kill();
        }

        Assert.True(process.ExitCode == 0, await output + await errors);
        return (await output).ReplaceLineEndings("\n");
    }
}
