using System.Security.Cryptography;

namespace RaftKv.Etcd.Tests;

/// <summary>How a client becomes a user.</summary>
public sealed class SignInTests
{
    [Theory, External]
    [InlineData(true, "OK")]
    [InlineData(false, "user name is empty")]
    public async Task A_certificate_identifies_the_user_only_with_client_cert_auth(bool isOn, string response)
    {
        using CertificateFolder files = new();
        files.Issue("root");
        await using TestServer server = await TestServer.StartSecureAsync(files, $"--client-cert-auth={isOn}");
        string As(string name) => $"'--cacert={files["ca.crt"]}' '--cert={files[$"{name}.crt"]}' '--key={files[$"{name}.key"]}'";
        await EnableAsync(server, As("client"));

        Assert.Contains(response, await Etcdctl.RunAsync(server, $"{As("root")} put a b"), StringComparison.Ordinal);
        Assert.EndsWith("exit 1\n", await Etcdctl.RunAsync(server, $"{As("client")} put a b"), StringComparison.Ordinal);
    }

    [Theory, External, Slow]
    [InlineData("RS256")]
    [InlineData("PS384")]
    [InlineData("ES256")]
    [InlineData("HS512")]
    public async Task Password_authentication_issues_a_JSON_web_token(string method)
    {
        using CertificateFolder files = new();
        using AsymmetricAlgorithm key = method[0] == 'E' ? ECDsa.Create(ECCurve.NamedCurves.nistP256) : RSA.Create(2048);
        await File.WriteAllTextAsync(files["jwt.key"], key.ExportPkcs8PrivateKeyPem());
        await using TestServer server = await TestServer.StartAsync($"--auth-token=jwt,sign-method={method},priv-key={files["jwt.key"]}");
        await EnableAsync(server, "");

        Assert.Equal("OK\n", await Etcdctl.RunAsync(server, "--user=root:secret put a b"));
        Assert.Contains("authentication failed", await Etcdctl.RunAsync(server, "--user=root:wrong put a b"), StringComparison.Ordinal);
    }

    [Fact, External]
    public async Task A_certificate_works_as_a_JWT_public_key_and_unusable_key_files_are_reported()
    {
        using CertificateFolder files = new();
        string keys = $"priv-key={files["server.key"]},pub-key={files["server.crt"]}";
        await using TestServer server = await TestServer.StartAsync($"--auth-token=jwt,sign-method=RS256,{keys}");
        await EnableAsync(server, "");
        Assert.Equal("OK\n", await Etcdctl.RunAsync(server, "--user=root:secret put a b"));

        (int code, string output) = await TestServer.RunAsync(new Dictionary<string, string>(), $"--auth-token=jwt,sign-method=ES256,{keys}",
            $"--data-dir={files["data"]}", $"--listen-peer-urls=http://127.0.0.1:{TestServer.FreePort()}");
        Assert.Contains("server.key holds no key or certificate", output, StringComparison.Ordinal);
        Assert.Equal(1, code);
    }

    private static async Task EnableAsync(TestServer server, string flags)
    {
        foreach (string command in (string[])["user add root:secret", "role add root", "user grant-role root root", "auth enable"])
            Assert.DoesNotContain("exit ", await Etcdctl.RunAsync(server, $"{flags} {command}"), StringComparison.Ordinal);
    }
}
