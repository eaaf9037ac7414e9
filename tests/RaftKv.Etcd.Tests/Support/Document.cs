using System.Diagnostics;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>
/// Scripts with what a document for people who run etcd has them do. What reads from a pipe there reads it to its end: <c>grep -q</c> goes at the
/// first match, and the program that still writes fails.
/// </summary>
internal static class Document
{
    /// <summary>Runs one; each command has to succeed.</summary>
    public static async Task RunAsync(string document, CertificateFolder files, Dictionary<string, string> variables)
    {
        foreach (string program in (string[])["etcdctl", "jq", "curl", "openssl"])
            Programs.Require(program);
        using TemporaryFolder work = new();
        // Called by the name etcd, the program is a server at once.
        DirectoryInfo programs = work.Info.CreateSubdirectory("bin");
        File.CreateSymbolicLink(Path.Combine(programs.FullName, "etcd"), Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli"));
        ProcessStartInfo start = new(Programs.Require("bash"));
        start.Environment["PATH"] = $"{programs.FullName}:{start.Environment["PATH"]}";
        start.Environment["PKI"] = files.Path;
        start.Environment["WORK"] = work.Path;
        foreach ((string name, string value) in variables)
            start.Environment[name] = value;
        string script = Path.Combine(AppContext.BaseDirectory, "Documents", document + ".sh");
        (int exitCode, string output) = await Programs.RunAsync(start, ["-exo", "pipefail", script]);
        Assert.True(exitCode == 0, output);
    }
}
