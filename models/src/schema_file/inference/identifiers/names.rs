//! Reads what the name of a column says of its values, in languages of Europe.
//!
//! A name is cut into words, and so are compounds such as `Kundennummer`. A name alone decides nothing: `telefon` may hold
//! numbers to call, or whether somebody has a telephone.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::people::unaccented;

/// What a column holds, as far as its name says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    /// Nothing that is known.
    Unknown,
    /// An amount, a count, a time or another quantity.
    Quantity,
    /// A kind, a place, a product or another ordinary category.
    Ordinary,
    /// Numbers or codes that each belong to a person, an account or a card.
    CustomerNumber,
    /// People or accounts, whatever stands for them.
    Customer,
    /// Cards, whatever stands for them.
    Card,
    /// Numbers or codes of something unknown.
    Number,
    /// Numbers of identity documents.
    NationalId,
    /// Telephone numbers.
    Phone,
    /// E-mail addresses.
    Email,
    /// Names of people.
    PersonName,
    /// Names of something unknown.
    Name,
    /// Postal addresses.
    PostalAddress,
}

/// What a word of a name stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NamePart {
    Quantity,
    Ordinary,
    /// A bank, which may also be the kind of an account or a card.
    Bank,
    Person,
    Account,
    Card,
    /// Several of these: they are counted, unless a word for a number follows.
    Several,
    /// A contract or a document, of which the number identifies somebody.
    Contract,
    Document,
    Number,
    NationalId,
    Phone,
    Email,
    /// The first or last name of a person.
    OwnName,
    /// What makes a name that of a person: `last` in `last_name`.
    Whose,
    Name,
    Address,
}

const WORDS: &[(NamePart, &str)] = &[
    (
        NamePart::Quantity,
        "age alder alter amount annee anno ano antal antall anzahl aantal average avg balance bedrag belopp betrag bytes calls \
        cantidad cents chf cost costo count data date datum day days debt depth depuis desde distance dollars duration edad \
        einkommen epoch eta eur euro euros fecha fee frequency gbp gebuhr gebuehr gehalt height hora hour hours importe importo \
        income ingreso ingresos jahr jahre jour kosten kwota latency length limit limite logins loon max mean median menge mes min \
        minutes mois monat monate montant month months nb percent points prais preis price prix precio prezzo profit quantity quota rate \
        rating ratio reddito revenu revenue salaire salario salary saldo salden schulden score seconds seit share since size solde \
        stand stipendio sum suma summa summe somme tage tenure time timestamp total totaal turnover ts umsatz usd valeur valor valore \
        value volume weight wert wiek year years zeit",
    ),
    (
        NamePart::Ordinary,
        "agence agencia agenzia anrede art azienda bedrijf beruf bic blz branch branche brand bundesland canal canale canton cap \
        category categoria categorie cep channel ciudad citta city class codepostal comercio commune comune company country county cp \
        currency department devise district domain ean education employer empresa entreprise estado etat filiale firm firma flag gender \
        geschlecht grade group grupo gruppe gruppo gtin haendler handler has idioma industry is isin issuer job kanal kanton kategorie \
        kind klasse kraj land landkreis langue language merchant mcc model modell moneda naics nace negozio network occupation office operator \
        opt ort pais pays paese plan plz postal postalcode postcode postleitzahl product producto prodotto produit produkt profession \
        province provincia purpose reason region regione risk sector sektor segment sex shop sic sku societe sprache staat stadt state \
        status store sucursal swift tarif tarifa tariff terminal tienda tipo title town typ type valuta verified ville waehrung wahrung \
        wkn wojewodztwo zip zipcode zweck",
    ),
    (NamePart::Bank, "banca banco bank bankleitzahl banque credit kredit routing"),
    (
        NamePart::Person,
        "abonnent abonne antragsteller asegurado asiakas assure auftraggeber begunstigter beguenstigter beneficiaire beneficiario \
        beneficiary benutzer borrower buyer client cliente creditor cust customer debtor empfaenger empfanger employee empleado guest \
        holder inhaber insured intestatario kd klant klient klienta kund kunde kunden member miembro membre mitarbeiter mitglied \
        mitglieds owner passenger patient payee payer person persona personne recipient sender subscriber teilnehmer tenant titular titulaire \
        user usuario utente utilisateur utilizador versicherter versicherten versicherungsnehmer zahler",
    ),
    (
        NamePart::Account,
        "acc account acct bban compte conta conto cuenta iban konto kto rachunek rachunku rekening tili",
    ),
    (NamePart::Card, "card carta cartao carte kaart kart karta karte karten kort pan tarjeta"),
    (
        NamePart::Several,
        "accounts addresses cards cartes cartoes clientes clienti clients comptes contas conti contracts cuentas customers emails konten \
        loans members mitglieder people persone personen persons personnes phones policies tarjetas users",
    ),
    (
        NamePart::Contract,
        "contract contrat contrato contratto darlehen depot loan mandat mandate police policy poliza polizza portfolio umowa umowy \
        versicherungs vertrag vertrags",
    ),
    (
        NamePart::Document,
        "ausweis document documento fiscal fiscale fuehrerschein fuhrerschein identitaet identitat identita identite identity licence license national nacional \
        personal rodne secu security social sozialversicherungs steuer tax",
    ),
    (
        NamePart::Number,
        "cislo clave code codice codigo guid hash id ident identificador identificativo identifiant identifier identifikation \
        identifikations ids kennung kennziffer key kod kode nr no nro num numer numero number nummer numara ref referencia reference \
        referenz riferimento schluessel schlussel token uid uuid",
    ),
    (
        NamePart::NationalId,
        "aadhaar aadhar ahv avs bsn cedula cnp codicefiscale cpf cpr curp dni fodselsnummer hetu insee nie nif nino nir nss oib \
        passaporto passeport passport pasaporte paszport personalausweis personnummer pesel reisepass rfc ssn svnr tckn",
    ),
    (
        NamePart::Phone,
        "celular cell cellulare fax fon gsm handy mobil mobile movil msisdn phone portable puhelin tel telefon telefono telefonu \
        telefoon telephone telf tlf whatsapp",
    ),
    (NamePart::Email, "correo courriel email epost eposta mail sahkoposti"),
    (
        NamePart::OwnName,
        "achternaam apellido apellidos apelido cognome efternamn efternavn etternavn etunimi forename fornamn fornavn imie lastname \
        nachname nazwisko prenom prenume priezvisko prijmeni sobrenome soyad soyadi sukunimi surname voornaam vorname vezeteknev zuname",
    ),
    (NamePart::Whose, "familien family first full given last maiden middle"),
    (NamePart::Name, "isim jmeno name naam namn navn nazwa nev nimi nom nombre nome nume"),
    (
        NamePart::Address,
        "address adres adresa adress adresse anschrift calle direccion domicile domicilio endereco hausnummer indirizzo osoite rue \
        strasse street ulica",
    ),
];

static MEANINGS: LazyLock<HashMap<&str, NamePart>> = LazyLock::new(|| {
    let words = WORDS
        .iter()
        .flat_map(|(meaning, words)| words.split_whitespace().map(|word| (word, *meaning)));
    words.collect()
});

/// Longest word that is taken apart.
const LONGEST_COMPOUND: usize = 40;

/// The words that make up a compound; `None` if a part of it is unknown.
fn compound(word: &str) -> Option<Vec<NamePart>> {
    if word.is_empty() {
        return Some(Vec::new());
    }
    (2..=word.len()).rev().find_map(|end| {
        let (part, rest) = word.split_at_checked(end)?;
        // Shorter words stand in many others.
        let is_part = part.len() > 2 || matches!(part, "id" | "nr" | "no");
        let first = MEANINGS.get(part).filter(|_| is_part)?;
        let rest = compound(rest).or_else(|| compound(rest.strip_prefix('s')?))?;
        Some([vec![*first], rest].concat())
    })
}

fn words(name: &str) -> Vec<NamePart> {
    let mut spaced = String::with_capacity(name.len() + 8);
    let mut before = ' ';
    for c in name.chars() {
        if before.is_lowercase() && c.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if c.is_alphabetic() { c } else { ' ' });
        before = c;
    }
    let words = spaced.split_whitespace().map(unaccented);
    let known = words.map(|word| match MEANINGS.get(word.as_str()) {
        Some(meaning) => vec![*meaning],
        None if word.len() <= LONGEST_COMPOUND => compound(&word).unwrap_or_default(),
        None => Vec::new(),
    });
    known.flatten().collect()
}

/// Returns what the name of a column says.
pub(super) fn meaning(name: &str) -> Meaning {
    let words = words(name);
    let has = |word: NamePart| words.contains(&word);
    let several = words.iter().position(|word| *word == NamePart::Several);
    let is_counted =
        several.is_some_and(|at| !words.iter().skip(at).any(|word| *word == NamePart::Number));
    let is_customer = has(NamePart::Person) || has(NamePart::Account) || several.is_some();
    let is_bank = has(NamePart::Bank) && !has(NamePart::Account) && !has(NamePart::Card);
    if has(NamePart::Quantity) || is_counted {
        Meaning::Quantity
    } else if has(NamePart::Ordinary) || is_bank {
        Meaning::Ordinary
    } else if has(NamePart::Email) {
        Meaning::Email
    } else if has(NamePart::Phone) {
        Meaning::Phone
    } else if has(NamePart::NationalId) || has(NamePart::Document) && has(NamePart::Number) {
        Meaning::NationalId
    } else if has(NamePart::OwnName)
        || has(NamePart::Name) && (is_customer || has(NamePart::Card) || has(NamePart::Whose))
    {
        Meaning::PersonName
    } else if has(NamePart::Address) {
        Meaning::PostalAddress
    } else if has(NamePart::Number)
        && (is_customer || has(NamePart::Card) || has(NamePart::Contract))
    {
        Meaning::CustomerNumber
    } else if is_customer {
        Meaning::Customer
    } else if has(NamePart::Card) {
        Meaning::Card
    } else if has(NamePart::Name) {
        Meaning::Name
    } else if has(NamePart::Number) {
        Meaning::Number
    } else {
        Meaning::Unknown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_stands_in_one_list() {
        let all = WORDS.iter().map(|(_, words)| words.split_whitespace().count()).sum::<usize>();
        assert_eq!(MEANINGS.len(), all);
    }

    #[test]
    fn names_are_read_in_several_languages_and_spellings() {
        for (name, expected) in [
            ("customer_id", Meaning::CustomerNumber),
            ("CustomerID", Meaning::CustomerNumber),
            ("Kundennummer", Meaning::CustomerNumber),
            ("KONTO-NR.", Meaning::CustomerNumber),
            ("numero_client", Meaning::CustomerNumber),
            ("Número de cliente", Meaning::CustomerNumber),
            ("codiceCliente", Meaning::CustomerNumber),
            ("bank account number", Meaning::CustomerNumber),
            ("Kreditkartennummer", Meaning::CustomerNumber),
            ("num_accounts", Meaning::Quantity),
            ("NumberRealEstateLoansOrLines", Meaning::Quantity),
            ("loans_no", Meaning::CustomerNumber),
            ("number of cards", Meaning::Quantity),
            ("Kontostand", Meaning::Quantity),
            ("account_balance", Meaning::Quantity),
            ("region_name", Meaning::Ordinary),
            ("Produktname", Meaning::Ordinary),
            ("customer_type", Meaning::Ordinary),
            ("Bankleitzahl", Meaning::Ordinary),
            ("last name", Meaning::PersonName),
            ("Kundenname", Meaning::PersonName),
            ("apellido", Meaning::PersonName),
            ("nom", Meaning::Name),
            ("Telefonnummer", Meaning::Phone),
            ("email_address", Meaning::Email),
            ("Straße", Meaning::PostalAddress),
            ("tax id", Meaning::NationalId),
            ("order_no", Meaning::Number),
            ("valid", Meaning::Unknown),
            ("v17", Meaning::Unknown),
        ] {
            assert_eq!(meaning(name), expected, "{name}");
        }
    }
}
