using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>Three members as processes, from their founding to the loss of the majority, as a document for operators has it.</summary>
public sealed class RecoveryTests
{
    [Fact, External, Slow]
    public async Task The_documented_steps_bootstrap_replace_and_recover_members()
    {
        using CertificateFolder files = new();
        Dictionary<string, string> variables = [];
        foreach (string name in (string[])["C1", "C2", "C3", "C4", "P1", "P2", "P3", "P4"])
            variables[name] = $"https://127.0.0.1:{TestServer.FreePort()}";
        await Document.RunAsync("high-availability", files, variables);
    }
}
