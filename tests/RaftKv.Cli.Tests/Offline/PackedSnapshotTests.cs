using System.Formats.Tar;
using System.IO.Compression;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.EtcdSamples;

namespace RaftKv.Cli.Tests.Offline;

/// <summary>Backup scripts often compress or archive a snapshot.</summary>
public sealed class PackedSnapshotTests
{
    [Theory]
    [InlineData("gzip")]
    [InlineData("zip")]
    [InlineData("tar")]
    [InlineData("lz4", Traits = ["Category", "External"])]
    public async Task Each_command_says_what_a_packed_snapshot_is_and_to_unpack_it(string format)
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        (string packed, string target) = (Path.Combine(sample.Root, "packed"), Path.Combine(sample.Root, "restored"));
        await PackAsync(format, Path.Combine(sample.Root, "snapshot.db"), packed);
        string[] restore = ["snapshot", "restore", packed, $"--data-dir={target}"];
        string[][] commands =
        [
            restore, [.. restore, "--skip-hash-check"], [.. restore, "--embedded", "--cluster-id=new"], ["snapshot", "status", packed],
            ["salvage", $"--data-dir={packed}", $"--output={target}"],
        ];

        List<string> messages = [];
        foreach (string[] command in commands)
        {
            (int exitCode, string output) = await Tool.RunAsync(command);
            Assert.NotEqual(0, exitCode);
            messages.Add(output);
        }
        foreach (bool requiresDigest in (bool[])[true, false])
            messages.Add(Assert.Throws<EtcdFileException>(() => EtcdSnapshotFile.Open(packed, requiresDigest)).Message);

        Assert.All(messages, message => Assert.Matches($@"packed is .*\b{format}\b.*; unpack it", message));
        Assert.False(Directory.Exists(target));
    }

    [External]
    [Theory]
    [InlineData("snapshot restore PIPE --data-dir=TARGET")]
    [InlineData("snapshot status PIPE")]
    [InlineData("check --data-dir=PIPE")]
    public async Task A_snapshot_that_is_unpacked_into_a_pipe_is_refused(string command)
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        (string pipe, string target) = (Path.Combine(sample.Root, "pipe"), Path.Combine(sample.Root, "restored"));
        Assert.Equal(0, (await Programs.RunAsync("mkfifo", "", pipe)).ExitCode);
        // Opened for both directions, so that it need not wait for a reader.
        await using FileStream writer = new(pipe, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite, bufferSize: 0);
        await writer.WriteAsync((await File.ReadAllBytesAsync(Path.Combine(sample.Root, "snapshot.db"))).AsMemory(0, 4096));

        (int exitCode, string output) = await Tool.RunAsync([.. command.Split(' ').Select(word => word
            .Replace("PIPE", pipe, StringComparison.Ordinal).Replace("TARGET", target, StringComparison.Ordinal))]);

        Assert.Equal(1, exitCode);
        Assert.Contains("pipe is a pipe", output, StringComparison.Ordinal);
        Assert.False(Directory.Exists(target));
    }

    private static async Task PackAsync(string format, string snapshot, string packed)
    {
        if (format == "lz4")
        {
            Assert.Equal(0, (await Programs.RunAsync("lz4", "", snapshot, packed)).ExitCode);
            return;
        }
        await using FileStream file = File.Create(packed);
        if (format == "gzip")
        {
            await using GZipStream gzip = new(file, CompressionLevel.Fastest);
            await gzip.WriteAsync(await File.ReadAllBytesAsync(snapshot));
        }
        else if (format == "zip")
        {
            await using ZipArchive zip = new(file, ZipArchiveMode.Create);
            await zip.CreateEntryFromFileAsync(snapshot, "snapshot.db");
        }
        else
        {
            await using TarWriter tar = new(file);
            await tar.WriteEntryAsync(snapshot, "snapshot.db");
        }
    }
}
