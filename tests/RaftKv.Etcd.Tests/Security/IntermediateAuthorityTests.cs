namespace RaftKv.Etcd.Tests.Security;

/// <summary>Source: docs/operating/security.md, "TLS in the server". The CA file has an intermediate without its root.</summary>
[Long]
public sealed class IntermediateAuthorityTests : IDisposable
{
    private readonly CertificateFolder _files = new();
    private readonly CertificateChain _root = new("root", isAuthority: true);
    private readonly CertificateChain _intermediate;

    public IntermediateAuthorityTests()
    {
        _intermediate = new("intermediate", _root, isAuthority: true);
        _intermediate.Write(_files["ca"]);
        foreach (string name in (string[])["server", "peer", "client"])
            new CertificateChain(name, _intermediate).Write(_files[name]);
        Revoke();
    }

    [Fact, External]
    public async Task The_clients_of_a_revoked_intermediate_are_refused()
    {
        await using TestServer server = await TestServer.StartSecureAsync(_files, $"--client-crl-file={_files["revoked.crl"]}");
        Assert.True(await CanPutAsync(server));

        Revoke(_intermediate);

        Assert.False(await CanPutAsync(server));
        await server.ReportsAsync($"certificate serial {_intermediate.Certificate.SerialNumber} revoked");
    }

    [Fact]
    public async Task The_members_of_a_revoked_intermediate_are_disconnected()
    {
        TestServer[] two = TestServer.BeginTwo([.. _files.ServerFlags, $"--peer-crl-file={_files["revoked.crl"]}"], _files.ServerFlags);
        await using TestServer checking = two[0], other = two[1];
        await checking.ReportsAsync("ready to serve");

        Revoke(_intermediate);

        await checking.ReportsAsync($"certificate serial {_intermediate.Certificate.SerialNumber} revoked");
        await checking.ReportsAsync("has no leader");
    }

    [Fact, External]
    public async Task A_client_whose_certificate_is_signed_with_SHA1_is_refused()
    {
        new CertificateChain("client", _intermediate, isSignedWithSha1: true).Write(_files["client"]);
        await using TestServer server = await TestServer.StartSecureAsync(_files);

        Assert.False(await CanPutAsync(server));
        await server.ReportsAsync("is signed with SHA-1");
    }

    [Fact, External]
    public async Task Clients_and_members_are_served_with_certificates_for_any_usage()
    {
        foreach (string name in (string[])["server", "peer", "client"])
            new CertificateChain(name, _intermediate, extensions: [CertificateChain.AnyUsage]).Write(_files[name]);
        TestServer[] two = TestServer.BeginTwo(_files.ServerFlags, _files.ServerFlags);
        await using TestServer first = two[0], second = two[1];

        await first.ReportsAsync("ready to serve");

        Assert.True(await CanPutAsync(first));
    }

    public void Dispose() => _files.Dispose();

    private void Revoke(params CertificateChain[] revoked)
    {
        File.WriteAllBytes(_files["next.crl"], _root.Revoke(revoked));
        File.Move(_files["next.crl"], _files["revoked.crl"], overwrite: true);
    }

    private async Task<bool> CanPutAsync(TestServer server)
    {
        string[] tls = [$"--cacert={_files["ca.crt"]}", $"--cert={_files["client.crt"]}", $"--key={_files["client.key"]}"];
        return await Programs.RunAsync("etcdctl", "", [$"--endpoints={server.Url}", .. tls, "put", "greeting", "hello"]) is (0, "OK\n");
    }
}
