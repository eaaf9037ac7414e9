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
    public const string UnbindableKeyName = "(read from its section)";

    private readonly SortedDictionary<string, string> _errorsByPath = new(StringComparer.Ordinal);

    public IEnumerable<string> Errors => _errorsByPath.Values;

    /// <summary>Says which list of members is blank, as from an unset variable. Null if none is.</summary>
    public string? BlankListReason { get; private set; }

    public NodeId ReadNodeId(IConfigurationSection? section, NodeId fallback)
    {
        if (ReadText(section, "a member ID") is not { } text)
            return fallback;
        return TryParseNodeId(text, out NodeId id) ? id : RecordError(section!, text, "a member ID, such as 1", fallback);
    }

    /// <summary>Reads a local listen address, which must be an IP address and not a host name.</summary>
    public IPEndPoint? ReadListenAddress(IConfigurationSection? section, IPEndPoint? fallback)
    {
        const string ExpectedFormat = "an IP address with a port, such as 127.0.0.1:7001";
        if (ReadText(section, ExpectedFormat) is not { } text)
            return fallback;
        return AddressParser.Parse(text) as IPEndPoint ?? RecordError(section!, text, ExpectedFormat, fallback);
    }

    public EndPoint? ReadAddress(IConfigurationSection? section, EndPoint? fallback)
    {
        if (ReadText(section, AddressParser.ExpectedFormat) is not { } text)
            return fallback;
        return AddressParser.Parse(text) ?? RecordError(section!, text, AddressParser.ExpectedFormat, fallback);
    }

    public TimeSpan ReadDuration(IConfigurationSection? section, TimeSpan fallback) =>
        ReadValue(section, DurationSettingParser.Parse, DurationSettingParser.ExpectedFormat) ?? fallback;

    /// <summary>Returns null if the value is absent or invalid.</summary>
    public T? ReadValue<T>(IConfigurationSection? section, Func<string, T?> parse, string expectedFormat)
        where T : struct =>
            ReadText(section, expectedFormat) is { } text ? parse(text) ?? RecordError<T?>(section!, text, expectedFormat, null) : null;

    /// <summary>Reads the members from a section that maps IDs to addresses, or from a single string.</summary>
    public IReadOnlyDictionary<NodeId, EndPoint> ReadMembers(IConfigurationSection? section, IReadOnlyDictionary<NodeId, EndPoint> fallback)
    {
        const string ExpectedFormat = "each member's ID and address, such as 1=127.0.0.1:7001,2=127.0.0.1:7002, or a section with the IDs as keys";
        if (section is null)
            return fallback;
        RecordIfBlank(section);
        if (!string.IsNullOrEmpty(section.Value))
            return ReadList(section, withKeys: true) is { } text ? ParseMemberList(section, text, ExpectedFormat, fallback) : fallback;
        Dictionary<NodeId, EndPoint> members = new(fallback);
        foreach (IConfigurationSection memberSection in section.GetChildren())
        {
            if (!TryParseNodeId(memberSection.Key, out NodeId id))
                RecordError(memberSection, memberSection.Key, "a member ID as its key", id);
            else if (ReadAddress(memberSection, null) is { } address)
                members[id] = address;
            else
                _errorsByPath.TryAdd(memberSection.Path, $"{memberSection.Path} is empty, but must be the address of member {id}.");
        }
        return members;
    }

    private void RecordIfBlank(IConfigurationSection section)
    {
        if (ListSettingReader.IsBlank(section.Value))
            BlankListReason = $"{section.Path} is blank";
    }

    private IReadOnlyDictionary<NodeId, EndPoint> ParseMemberList(
        IConfigurationSection section, string text, string expectedFormat, IReadOnlyDictionary<NodeId, EndPoint> fallback)
    {
        try
        {
            return MemberEndPoint.ParseMembers(text);
        }
        catch (FormatException)
        {
            return RecordError(section, text, expectedFormat, fallback);
        }
    }

    /// <inheritdoc cref="ListSettingReader.ReadCommaSeparated"/>
    public string? ReadList(IConfigurationSection? section, bool withKeys = false)
    {
        if (section is null)
            return null;
        RecordIfBlank(section);
        string? text = ListSettingReader.ReadCommaSeparated(section, root: null, withKeys, out string? error);
        if (error is not null)
            _errorsByPath[section.Path] = error;
        return text;
    }

    /// <summary>Records a mistake if a configuration sets an option that can be set only in code.</summary>
    public void RecordError(IConfigurationSection? section)
    {
        if (section.Exists())
            _errorsByPath[section!.Path] = $"{section.Path} cannot be set by configuration. It is an object, so set it in code.";
    }

    private static bool TryParseNodeId(string text, out NodeId id)
    {
        bool isPositiveNumber = long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long number) && number > 0;
        id = new NodeId(number);
        return isPositiveNumber;
    }

    // An empty value counts as unset, as is usual for environment variables.
    private string? ReadText(IConfigurationSection? section, string expectedFormat)
    {
        if (section?.GetChildren().Any() == true)
            _errorsByPath[section.Path] = $"{section.Path} is a section, but must be {expectedFormat}.";
        return string.IsNullOrEmpty(section?.Value) ? null : section.Value;
    }

    private T RecordError<T>(IConfigurationSection section, string text, string expectedFormat, T fallback)
    {
        _errorsByPath[section.Path] = $"{section.Path} is '{SecretRedactor.Redact(text)}', but must be {expectedFormat}.";
        return fallback;
    }
}
