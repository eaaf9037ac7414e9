using System.Diagnostics;
using RaftKv.Storage.Local;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Runs this test program under strace, which makes flushes fail as on a network share. Only directories are flushed with fsync.</summary>
[External]
public sealed class LocalStoreShareTests
{
    private const string DirectoryVariable = "RAFTKV_LOCAL_STORE_TO_BACK_UP";

    [Fact, Slow]
    public void Only_a_backup_tolerates_a_failed_flush_and_only_if_directories_cannot_be_flushed()
    {
        if (Environment.GetEnvironmentVariable(DirectoryVariable) is { } directory)
        {
            BackUpAndOpen(directory);
            return;
        }
        Assert.SkipUnless(File.Exists("/usr/bin/strace"), "strace is not installed.");
        using Process probe = Process.Start("strace", ["-qq", "-e", "trace=none", "true"]);
        probe.WaitForExit();
        Assert.SkipWhen(probe.ExitCode != 0, $"strace may not trace here: exit code {probe.ExitCode}");

        RunWithFailing("fsync", "EINVAL", "backup: value, live store: refused");
        RunWithFailing("fsync", "EIO", "backup: refused, live store: refused");
        RunWithFailing("fdatasync", "EINVAL", "backup: refused, live store: refused");
    }

    private static void RunWithFailing(string call, string error, string expected) => LocalStoreDirectoryTests.InTemporaryDirectory(path =>
    {
        using (LocalStore store = LocalStore.Open(Path.Join(path, "store")))
            store.Put("key", "value");
        Directory.CreateDirectory(Path.Join(path, "backup"));
        Directory.CreateDirectory(Path.Join(path, "live"));
        using Process process = LocalWorld.StartTestProcess(
            typeof(LocalStoreShareTests), DirectoryVariable, path,
            "strace", "-f", "--seccomp-bpf", "-o", Path.Join(path, "trace"), "-e", $"trace={call}", "-e", $"inject={call}:error={error}");
        string output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        Assert.True(process.ExitCode == 0, output);
        Assert.Equal(expected, File.ReadAllText(Path.Join(path, "result")));
    });

    private static void BackUpAndOpen(string path)
    {
        LocalStoreOptions readOnly = new() { ReadOnly = true };
        using LocalStore store = LocalStore.Open(Path.Join(path, "store"), readOnly);
        string? backup = ReadOrRefuse(() =>
        {
            store.Backup(Path.Join(path, "backup"));
            return LocalStore.Open(Path.Join(path, "backup"), readOnly);
        });
        File.WriteAllText(Path.Join(path, "result"), $"backup: {backup}, live store: {ReadOrRefuse(() => LocalStore.Open(Path.Join(path, "live")))}");
    }

    private static string? ReadOrRefuse(Func<LocalStore> open)
    {
        try
        {
            using LocalStore store = open();
            return store.Get("key")?.ValueText;
        }
        catch (StorageFailedException)
        {
            return "refused";
        }
    }
}
