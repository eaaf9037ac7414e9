namespace RaftKv.Cli.Tests.Support;

/// <summary>What the commands for keys do on an empty cluster, of whichever kind.</summary>
internal static class KeyCommandSteps
{
    public static async Task FollowAsync(Func<string[], Task<(int ExitCode, string Output)>> run, string folder)
    {
        (string given, string taken) = (Path.Combine(folder, "given"), Path.Combine(folder, "taken"));
        await File.WriteAllBytesAsync(given, [0xff, 0, 0x1b]);
        (string[] Command, int ExitCode, string Output)[] steps =
        [
            (["list", "-o", "json"], 0, """{"keys":[]}"""),
            (["put", "a/1", "grüße"], 0, "Put at revision 2."),
            (["put", "a/2", "@no-file", "-o", "json"], 0, """{"revision":3}"""),
            (["put", "--hex", "620aff", $"--file={given}"], 0, "Put at revision 4."),
            (["put", "a/1", "two\nlines"], 0, "Put at revision 5."),
            (["put", "a/1"], 1, "Specify the value exactly once: either as an argument after the key, or with --file."),
            (["get", "a/1"], 0, "two\nlines"),
            (["get", "a/1", "--revision=2", "-o", "json"], 0,
                """{"key":"a/1","value":"gr\u00FC\u00DFe","createRevision":2,"modRevision":2,"version":1}"""),
            (["get", "a/"], 1, "There is no key 'a/'."),
            (["get", "--hex", "620aff"], 1, "The value is not text; use --file or -o json."),
            (["get", "--hex", "620aff", $"--file={taken}"], 0, $"Wrote 3 bytes to {taken}"),
            (["list"], 0, "a/1\na/2\nb\\x0a\\xff"),
            (["list", "a/", "--values", "--limit=1"], 0, "a/1\ttwo\\x0alines"),
            (["list", "b", "-o", "json"], 0, """{"keys":[{"keyBase64":"Ygr/","createRevision":4,"modRevision":4,"version":1}]}"""),
            (["delete", "a/", "--prefix"], 1, "This deletes 2 keys beginning with 'a/'. Add --yes to continue; nothing was changed."),
            (["delete", "", "--prefix", "--yes"], 1, "The key is empty. To delete all keys, run the command once for each key prefix."),
            (["delete", "a/1", "--yes"], 0, "Deleted 1 key at revision 6."),
            (["delete", "b", "--prefix", "-y", "-o", "json"], 0, """{"deleted":1,"revision":7}"""),
            (["compact", "7", "--yes"], 0, "The history before revision 7 is discarded."),
            (["compact", "7", "--yes", "-o", "json"], 0, """{"compacted":7}"""),
            (["compact", "6", "--yes"], 0, "The history before revision 6 is discarded."),
            (["compact", "8", "--yes"], 1, "Revision 8 does not exist yet: the store is at revision 7."),
            (["get", "a/1", "--revision=2"], 1, "Revision 2 has been compacted: history is kept from revision 7 on."),
            (["list", "--revision=8"], 1, "Revision 8 does not exist yet: the store is at revision 7."),
        ];
        foreach ((string[] command, int exitCode, string output) in steps)
        {
            (int ended, string printed) = await run(command);
            Assert.True((exitCode, output) == (ended, printed.TrimEnd()), $"raftkv {string.Join(' ', command)} ended with {ended}:\n{printed}");
        }
        Assert.Equal(await File.ReadAllBytesAsync(given), await File.ReadAllBytesAsync(taken));
        Assert.Equal(1, (await run(["get", ""])).ExitCode);
    }
}
