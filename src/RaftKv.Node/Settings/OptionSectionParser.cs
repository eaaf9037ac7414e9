using System.Globalization;
using System.Net;
using Microsoft.Extensions.Configuration;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv;

/// <summary>Reads the options that the configuration binder would skip or misread, and keeps a message for each invalid value.</summary>
internal sealed class OptionSectionParser
{
    /// <summary>Hides an option from the binder, so that only its section property reads it.</summary>
    public const string HiddenFromBinder = "(read from its section)";

    private readonly SortedDictionary<string, string> _errors = new(StringComparer.Ordinal);

    public IEnumerable<string> Errors => _errors.Values;

    public NodeId ReadNodeId(IConfigurationSection? section, NodeId fallback)
    {
        if (ReadText(section, "a member ID") is not { } text)
            return fallback;
        return TryParseNodeId(text, out NodeId id) ? id : Refuse(section!, text, "a member ID, such as 1", fallback);
    }

    /// <summary>Reads a local listen address, which must be an IP address and not a host name.</summary>
    public IPEndPoint? ReadListenAddress(IConfigurationSection? section, IPEndPoint? fallback)
    {
        const string Expected = "an IP address with a port, such as 127.0.0.1:7001";
        if (ReadText(section, Expected) is not { } text)
            return fallback;
        return AddressParser.Parse(text) as IPEndPoint ?? Refuse(section!, text, Expected, fallback);
    }

    public EndPoint? ReadAddress(IConfigurationSection? section, EndPoint? fallback)
    {
        if (ReadText(section, AddressParser.ExpectedFormat) is not { } text)
            return fallback;
        return AddressParser.Parse(text) ?? Refuse(section!, text, AddressParser.ExpectedFormat, fallback);
    }

    public TimeSpan ReadDuration(IConfigurationSection? section, TimeSpan fallback) =>
        ReadValue(section, DurationSettingParser.Parse, DurationSettingParser.ExpectedFormat) ?? fallback;

    /// <summary>Returns null if the value is absent or invalid.</summary>
    public T? ReadValue<T>(IConfigurationSection? section, Func<string, T?> parse, string expected)
        where T : struct => ReadText(section, expected) is { } text ? parse(text) ?? Refuse<T?>(section!, text, expected, null) : null;

    /// <summary>Reads the members from a section that maps IDs to addresses, or from a single string.</summary>
    public IReadOnlyDictionary<NodeId, EndPoint> ReadMembers(IConfigurationSection? section, IReadOnlyDictionary<NodeId, EndPoint> fallback)
    {
        const string Expected = "each member's ID and address, such as 1=127.0.0.1:7001,2=127.0.0.1:7002, or a section with the IDs as keys";
        if (section is null)
            return fallback;
        if (!string.IsNullOrEmpty(section.Value))
            return ReadList(section, withKeys: true) is { } text ? ParseMemberList(section, text, Expected, fallback) : fallback;
        Dictionary<NodeId, EndPoint> members = new(fallback);
        foreach (IConfigurationSection member in section.GetChildren())
        {
            if (!TryParseNodeId(member.Key, out NodeId id))
                Refuse(member, member.Key, "a member ID as its key", id);
            else if (ReadAddress(member, null) is { } address)
                members[id] = address;
            else
                _errors.TryAdd(member.Path, $"{member.Path} is empty, but must be the address of member {id}.");
        }
        return members;
    }

    private IReadOnlyDictionary<NodeId, EndPoint> ParseMemberList(
        IConfigurationSection section, string text, string expected, IReadOnlyDictionary<NodeId, EndPoint> fallback)
    {
        try
        {
            return MemberEndPoint.ParseMembers(text);
        }
        catch (FormatException)
        {
            return Refuse(section, text, expected, fallback);
        }
    }

    /// <inheritdoc cref="ListSettingReader.Read"/>
    public string? ReadList(IConfigurationSection? section, bool withKeys = false)
    {
        if (section is null)
            return null;
        string? text = ListSettingReader.Read(section, root: null, withKeys, out string? error);
        if (error is not null)
            _errors[section.Path] = error;
        return text;
    }

    /// <summary>Records a mistake if a configuration sets an option that can be set only in code.</summary>
    public void Refuse(IConfigurationSection? section)
    {
        if (section.Exists())
            _errors[section!.Path] = $"{section.Path} cannot be set by configuration. It is an object, so set it in code.";
    }

    private static bool TryParseNodeId(string text, out NodeId id)
    {
        bool isNumber = long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long number) && number > 0;
        id = new NodeId(number);
        return isNumber;
    }

    // An empty value counts as unset, as is usual for environment variables.
    private string? ReadText(IConfigurationSection? section, string expected)
    {
        if (section?.GetChildren().Any() == true)
            _errors[section.Path] = $"{section.Path} is a section, but must be {expected}.";
        return string.IsNullOrEmpty(section?.Value) ? null : section.Value;
    }

    private T Refuse<T>(IConfigurationSection section, string text, string expected, T fallback)
    {
        _errors[section.Path] = $"{section.Path} is '{SecretRedactor.Redact(text)}', but must be {expected}.";
        return fallback;
    }
}
