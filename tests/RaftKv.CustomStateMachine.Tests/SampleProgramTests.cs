using System.Diagnostics;
using RaftKv.Samples.CustomStateMachine;

namespace RaftKv.CustomStateMachine.Tests;

/// <summary>The sample as a user runs it.</summary>
public sealed class SampleProgramTests
{
    [Fact]
    public void A_replica_restores_only_if_an_argument_says_so()
    {
        Environment.SetEnvironmentVariable("RESTORE", "absent.backup");
        try
        {
            Assert.Null(Record.Exception(static () => Replica.Build(["--RaftNode:InMemory=true"]).Dispose()));
            Assert.Throws<FileNotFoundException>(static () => Replica.Build(["--RaftNode:InMemory=true", "--restore=absent.backup"]));
        }
        finally
        {
            Environment.SetEnvironmentVariable("RESTORE", null);
        }
    }

    [Long]
    [Fact]
    public async Task The_sample_program_exits_with_matching_audits()
    {
        ProcessStartInfo start = new("dotnet", [typeof(LedgerMachine).Assembly.Location]) { RedirectStandardOutput = true };
        using Process program = Process.Start(start)!;
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(10));
        try
        {
            string output = await program.StandardOutput.ReadToEndAsync(deadline.Token);
            await program.WaitForExitAsync(deadline.Token);

            Assert.Contains("The audits agree, and nothing was lost.", output, StringComparison.Ordinal);
            Assert.Equal(0, program.ExitCode);
        }
        finally
        {
            if (!program.HasExited)
                program.Kill();
        }
    }
}
