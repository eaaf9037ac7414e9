using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftKv.Client;
using RaftKv.Client.Administration;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>Only a certificate's common name identifies a user or a member, and it is read as etcd reads it.</summary>
[Long]
public sealed class CommonNameTests
{
    private const string Nobody = "nobody";
    private const string Other = "another user";

    // Each certificate also has an email address as its alternative name, which .NET takes for the name of an empty subject.
    private static readonly (string Subject, string User)[] Subjects =
    [
        ("/CN=root", "root"),
        ("/C=DE/O=root", Nobody),
        ("/C=DE/OU=root", Nobody),
        ("/C=DE/emailAddress=root", Nobody),
        ("/L=root", Nobody),
        ("", Nobody),
        ("/O=root/CN=", Nobody),
        ("/CN=root/CN=", Nobody),
        ("/O=root/CN=app", Other),
        ("/CN=app/OU=root", Other),
        ("/CN=root/CN=app", Other),
        ("/CN=app/CN=root", "root"),
        ("/O=shop+CN=root", "root"),
        ("/CN=root/CN=app+O=shop", Other),
        ("/CN=app+CN=root", "root"),
        ("/O=x, CN=root", Nobody),
        ("/CN=root\0.example", Other),
        ("/CN=Root", Other),
        ("/CN:PrintableString=root", "root"),
        ("/CN:PrintableString=*.example", Other),
        ("/CN:T61String=root", "root"),
        ("/CN:BMPString=root", "root"),
    ];

    [Fact]
    public async Task Only_the_common_name_identifies_a_user()
    {
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartSecureAsync(files, "--bcrypt-cost=4");

        await AssertUsersAsync(server, files);

        Assert.Contains("O=root, C=DE", server.Log, StringComparison.Ordinal);
        files.Issue("root");
        using SocketsHttpHandler handler = new() { SslOptions = { ClientCertificates = [files.Load("root")] } };
        handler.SslOptions.RemoteCertificateValidationCallback = static (_, served, _, _) => served?.Subject == "CN=server";
        using HttpClient http = new(handler);
        using StringContent content = new("{}");
        using HttpResponseMessage gatewayResponse = await http.PostAsync($"{server.Url}/v3/auth/user/list", content);
        Assert.Equal(HttpStatusCode.BadRequest, gatewayResponse.StatusCode);
    }

    [Fact, External]
    public async Task Etcd_identifies_the_same_users()
    {
        string? etcd = Programs.Find("etcd");
        Assert.SkipWhen(etcd is null, "etcd is not installed.");
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartSecureEtcdAsync(etcd, files);

        await AssertUsersAsync(server, files);
    }

    [Fact, Slow]
    public async Task The_list_of_allowed_clients_is_compared_with_the_name_that_identifies_the_user()
    {
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartSecureAsync(files, "--client-cert-allowed-cn=root");
        List<string> admitted = [];

        foreach ((string subject, _) in Subjects)
        {
            if (await ListUsersAsync(server, files, subject) is not { } refusal)
                admitted.Add(subject);
            else
                Assert.Contains("the server refuses this client", refusal, StringComparison.Ordinal);
        }

        Assert.Equal(Subjects.Where(static row => row.User == "root").Select(static row => row.Subject), admitted);
    }

    [Theory]
    [InlineData("/O=peer", "has no common name")]
    [InlineData("/CN=peer/CN=other+O=shop", "common name 'other', not peer")]
    [InlineData("/O=shop+CN=peer", "ready to serve")]
    public async Task The_list_of_allowed_members_is_compared_with_the_common_name(string subject, string output)
    {
        using CertificateFolder files = new();
        files.Issue("caller", subject: Encode(subject));
        TestServer[] two = TestServer.BeginTwo(
            [.. files.ServerFlags, "--peer-cert-allowed-cn=peer"],
            [.. files.ServerFlags, $"--peer-client-cert-file={files["caller.crt"]}", $"--peer-client-key-file={files["caller.key"]}"]);
        await using TestServer check = two[0], caller = two[1];
        await check.ReportsAsync(output);
    }

    private static async Task AssertUsersAsync(TestServer server, CertificateFolder files)
    {
        await using (RaftKvClient client = Connect(server, files, "client"))
        {
            UserAdministration users = client.Administration.Users;
            await users.AddAsync("root", Accounts.Password);
            await users.AddAsync("app", Accounts.Password);
            await users.AddRoleAsync("root");
            await users.GrantRoleAsync("root", "root");
            await users.EnableAsync();
        }

        List<string> wrong = [];
        foreach ((string subject, string expected) in Subjects)
        {
            string user = await ListUsersAsync(server, files, subject) switch
            {
                null => "root",
                var error when error.Contains("user name is empty", StringComparison.Ordinal) => Nobody,
                var error when error.Contains("permission denied", StringComparison.Ordinal)
                    || error.Contains("user name not found", StringComparison.Ordinal) => Other,
                var error => error,
            };
            if (user != expected)
                wrong.Add($"'{subject}' acts as {user}, not as {expected}");
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
    }

    // Makes a call that only root may make. Returns the error, or null.
    private static async Task<string?> ListUsersAsync(TestServer server, CertificateFolder files, string subject)
    {
        files.Issue("caller", host: "root@example.com", subject: Encode(subject));
        await using RaftKvClient client = Connect(server, files, "caller");
        return (await Record.ExceptionAsync(() => client.Administration.Users.ListAsync()))?.Message;
    }

    private static RaftKvClient Connect(TestServer server, CertificateFolder files, string name) => new(new RaftKvClientOptions
    {
        EndPoints = server.Url,
        TrustedCaFile = files["ca.crt"],
        CertificateFile = files[$"{name}.crt"],
        KeyFile = files[$"{name}.key"],
        RequestTimeout = TimeSpan.FromMinutes(1),
    });

    // Takes OpenSSL's notation, with an optional string type. X500DistinguishedNameBuilder cannot write empty values or multi-valued parts.
    private static X500DistinguishedName Encode(string subject)
    {
        AsnWriter writer = new(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            foreach (string part in subject.Split('/', StringSplitOptions.RemoveEmptyEntries))
            {
                using AsnWriter.Scope set = writer.PushSetOf();
                foreach (string[] attribute in part.Split('+').Select(static attribute => attribute.Split('=', 2)))
                    WriteAttribute(writer, attribute[0].Split(':'), attribute[1]);
            }
        }

        return new X500DistinguishedName(writer.Encode());
    }

    private static void WriteAttribute(AsnWriter writer, string[] nameAndType, string value)
    {
        using AsnWriter.Scope sequence = writer.PushSequence();
        writer.WriteObjectIdentifier(nameAndType[0] switch
        {
            "CN" => "2.5.4.3",
            "C" => "2.5.4.6",
            "L" => "2.5.4.7",
            "O" => "2.5.4.10",
            "OU" => "2.5.4.11",
            _ => "1.2.840.113549.1.9.1",
        });
        UniversalTagNumber type = nameAndType is [_, var typeName] ? Enum.Parse<UniversalTagNumber>(typeName) : UniversalTagNumber.UTF8String;
        byte[] bytes = (type == UniversalTagNumber.BMPString ? Encoding.BigEndianUnicode : Encoding.UTF8).GetBytes(value);
        writer.WriteEncodedValue([(byte)type, (byte)bytes.Length, .. bytes]);
    }
}
